package ftqueue

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ftqueue/api"
)

// Schedule declares a schedule in the job's queue, which the worker stores when it starts. [Client.Schedule] explains cron.
// With [Config.App], a deploy that renames or drops it deletes the old one.
//
// Call it before the worker runs. It panics if the queue has one with this name already, or if the job cannot be encoded.
func (w *Worker) Schedule(name, cron string, job NewJob) {
	// The schedule gives the time, so a task's default must not.
	job.Delay, job.DueTime = nil, time.Time{}
	schedule, err := w.client.newSchedule(name, cron, job)
	if err != nil {
		panic(err)
	}
	if slices.ContainsFunc(w.schedules, func(other api.Schedule) bool { return other.Queue == job.Queue && other.Name == name }) {
		panic(fmt.Sprintf("ftqueue: queue %q has a schedule %q already: give this one another name", job.Queue, name))
	}
	w.schedules = append(w.schedules, schedule)
}

// Schedule creates or replaces the schedule with this name in the job's queue. It stays until it is deleted.
// For a schedule that belongs to the code, use [Worker.Schedule].
//
// The cluster sends the job at each time of cron, such as "@daily" or "CRON_TZ=Europe/Berlin 30 2 * * MON-FRI".
// An interval such as "@every 10s" or "@every 1d12h" fires at its multiples since 1970: 1 s to 366 days.
// The DueTime of each job is in the schedule's zone: UTC, unless cron names another.
func (c *Client) Schedule(ctx context.Context, name, cron string, job NewJob) error {
	schedule, err := c.newSchedule(name, cron, job)
	if err != nil {
		return err
	}
	// Only Declare adds this header by itself.
	schedule.Item.Headers[zoneHeader] = cmp.Or(zoneOfCron(cron), "UTC")
	_, err = c.API.SetSchedule(ctx, api.SetScheduleRequest{Schedule: &schedule})
	return err
}

func (c *Client) newSchedule(name, cron string, job NewJob) (api.Schedule, error) {
	if err := c.checkUse(job); err != nil {
		return api.Schedule{}, err
	}
	// Only a job that is sent can carry these.
	job.KeepKey, job.KeyWindow, job.OnFailure = nil, nil, false
	if err := job.complete(); err != nil {
		return api.Schedule{}, err
	}
	return api.Schedule{Queue: job.Queue, Name: name, Cron: cron, Item: &job.NewItem}, c.checkFit(job, job, false)
}
