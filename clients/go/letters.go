package ftqueue

import (
	"context"
	"errors"
	"iter"

	"ftqueue/api"
)

// A finder looks for the jobs and the dead letters that a call changes. After an error it finds nothing.
type finder struct {
	spec
	ctx    context.Context
	client *Client
	err    error
}

func (f *finder) get(request api.GetItemRequest) *api.Item {
	if f.err != nil {
		return nil
	}
	response, err := f.client.API.GetItem(f.ctx, request)
	if err == nil {
		return &response.Item
	}
	if !errors.Is(err, ErrNotFound) {
		f.err = err
	}
	return nil
}

// currentLetter leaves out a letter that a later job has superseded. Filters still find that, but its key and scope do not.
func (f *finder) currentLetter(filter api.ItemFilter, scope string) *api.Item {
	item := f.locateLetter(filter, within(scope))
	if item != nil && filter.Key != "" && scope != "" && f.get(api.GetItemRequest{Queue: item.Queue, Key: &item.Key, KeyScope: scope}) == nil {
		return nil
	}
	return item
}

// locateLetter returns the newest one in the first dead-letter queue that has any.
func (f *finder) locateLetter(filter api.ItemFilter, isWanted func(api.Item) bool) *api.Item {
	for _, letters := range f.letters(filter) {
		if found := where(letters, isWanted); len(found) > 0 {
			return &found[len(found)-1]
		}
	}
	return nil
}

// letters searches up to four dead-letter queues in a row, and yields each with its matches.
func (f *finder) letters(filter api.ItemFilter) iter.Seq2[string, []api.Item] {
	filter.SourceQueue = &f.defaults.Queue
	return func(yield func(string, []api.Item) bool) {
		request := api.FindItemsRequest{Queue: f.defaults.Queue, Filter: &filter}
		for depth := 0; depth < 4 && f.err == nil && request.Queue != ""; depth++ {
			queue, err := f.client.API.GetQueue(f.ctx, api.GetQueueRequest{Queue: request.Queue})
			request.Queue = value(value(value(queue).Queue.Policy).DeadQueue)
			var found []api.Item
			for more := request.Queue != ""; more; more = request.PageToken != "" {
				var page *api.FindItemsResponse
				page, err = f.client.API.FindItems(f.ctx, request)
				found, request.PageToken = append(found, value(page).Items...), value(page).NextPageToken
			}
			if f.err = unless(err, ErrNotFound, ErrDenied); !yield(request.Queue, found) {
				return
			}
		}
	}
}
