package ftqueue_test

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ftqueue"
	"ftqueue/api"
)

const day = 24 * time.Hour

var lostTask = regexp.MustCompile(`keep the name \\?"(\w+)`)

// having gives the site's worker these tasks, each with a failure handler and 25 attempts.
func (s *site) having(names ...string) *site {
	for _, name := range names {
		s.task(name, square, ftqueue.MaxAttempts(25)).OnFailure(s.worker, func(context.Context, *ftqueue.Job, ftqueue.Failure[number]) error { return nil })
	}
	return s
}

// warnsOf runs the worker, and checks the names that its log tells to keep.
func (s *site) warnsOf(want ...string) {
	s.Helper()
	s.drain()
	var names []string
	for _, match := range lostTask.FindAllStringSubmatch(s.log.String(), -1) {
		names = append(names, match[1])
	}
	s.equal(names, want)
}

func TestWorkersWarnOfARenameWhileItsKeysAreKept(t *testing.T) {
	t.Parallel()
	for _, policy := range []api.Policy{{KeepKeys: new(30 * day)}, {KeyWindow: new(30 * day)}} {
		inBubble(t, func(s *site, _ *proxy) {
			s.set(api.SetQueueRequest{Policy: &policy})
			s.deploy().having("bill", "mail").warnsOf()
			s.deploy().having("invoice", "mail").warnsOf("bill")
			time.Sleep(29 * day)
			s.deploy().having("invoice", "mail").warnsOf("bill")
			time.Sleep(day)
			s.deploy().having("invoice", "mail").warnsOf()
		})
	}
}

func TestTheRollbackOfARenameWarnsWhileKeysAreKept(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(30 * day)}})
		s.deploy().having("bill").warnsOf()
		s.deploy().having("invoice").warnsOf("bill")
		s.has(fmt.Sprint(must(s.deploy().having("bill").worker.Drift(s.ctx))), `keep the name "invoice"`)
		s.deploy().having("bill").warnsOf("invoice")
		time.Sleep(29 * day)
		s.deploy().having("bill").warnsOf("invoice")
		time.Sleep(day)
		s.deploy().having("bill").warnsOf()
	})
}

func TestATaskThatLeavesItsKeptKeysGetsAWarning(t *testing.T) {
	t.Parallel()
	moved := regexp.MustCompile(`queue \\?"(\w+)\\?": the task \S+ has moved`)
	inBubble(t, func(s *site, _ *proxy) {
		billing := func(queue string) *site {
			next := s.deploy()
			next.task("bill", square, ftqueue.Queue(queue))
			if queue != "plain" {
				next.worker.SetQueue(api.SetQueueRequest{Queue: queue, Policy: &api.Policy{KeepKeys: new(30 * day)}})
			}
			return next
		}
		// The check and a worker must warn of the same queues.
		deploy := func(queue string, want ...string) {
			s.Helper()
			next := billing(queue)
			checked := fmt.Sprint(must(next.worker.Drift(s.ctx)))
			next.drain()
			for _, text := range []string{checked, next.log.String()} {
				var left []string
				for _, match := range moved.FindAllStringSubmatch(text, -1) {
					left = append(left, match[1])
				}
				s.equal(left, want)
			}
		}
		deploy("plain")
		deploy("bills")
		deploy("invoices", "bills")
		time.Sleep(29 * day)
		deploy("invoices", "bills")
		time.Sleep(day)
		deploy("invoices")
		deploy("bills", "invoices")
		s.is(billing("bills").worker.Declare(s.ctx), nil)
		deploy("bills")
		// All libraries have this form.
		note := must(s.client.API.GetItem(s.ctx, api.GetItemRequest{Queue: "ftqueue.releases.q", Key: new("moves/tasks")}))
		s.equal(string(note.Item.Body), `{"bill":{"bills":0}}`)
	})
}

func TestARollbackFreesKeysOnlyInAQueueThatItUses(t *testing.T) {
	onBoth(t, func(s *site) {
		deploy := func(declared *api.Policy, want string) {
			s.Helper()
			next := s.deploy().having("ping")
			if declared != nil {
				next.worker.SetQueue(api.SetQueueRequest{Queue: s.queue + ".bills", Policy: declared})
			}
			next.drain()
			p := must(s.client.API.GetQueue(s.ctx, api.GetQueueRequest{Queue: s.queue + ".bills"})).Queue.Policy
			s.equal(fmt.Sprint(*p.KeepKeys, *p.KeyWindow, *p.MaxLeased, strings.Count(next.log.String(), "kept keys are freed")), want)
		}
		deploy(&api.Policy{KeepKeys: new(day), KeyWindow: new(day), MaxLeased: new(uint32(3))}, "24h0m0s 24h0m0s 3 0")
		deploy(nil, "24h0m0s 24h0m0s 0 0")
		deploy(&limited, "0s 0s 4 2")
	})
}

func TestWithoutKeptKeysOnlyTheFirstWorkerWarnsOfARename(t *testing.T) {
	onBoth(t, func(s *site) {
		s.deploy().having("bill").warnsOf()
		s.deploy().having("invoice").warnsOf("bill")
		s.deploy().having("invoice").warnsOf()
		s.deploy().having("bill").warnsOf()
	})
}

func TestWhatIsNoRename(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(day)}})
		s.deploy().having("bill", "mail").warnsOf()
		s.with(ftqueue.Config{App: "other" + s.queue}).having("audit").warnsOf()
		s.deploy().having("bill").warnsOf()
		s.deploy().having("bill", "sms").warnsOf()
		for _, name := range []string{"paid", "onPaid"} {
			next := s.deploy().having("bill", "sms")
			next.task(name, square, ftqueue.Topics(s.queue+".paid"))
			next.warnsOf()
		}
	})
}

func TestARenameIsDriftUntilItIsDeclared(t *testing.T) {
	onBoth(t, func(s *site) {
		s.set(api.SetQueueRequest{Policy: &api.Policy{KeepKeys: new(day)}})
		s.is(s.deploy().having("bill").worker.Declare(s.ctx), nil)
		next := s.deploy().having("invoice")
		for range 2 {
			s.has(fmt.Sprint(must(next.worker.Drift(s.ctx))), `keep the name "bill"`)
		}
		s.is(next.worker.Declare(s.ctx), nil)
		s.has(next.log.String(), "keep the name")
		s.equal(len(must(next.worker.Drift(s.ctx))), 0)
		s.deploy().having("invoice").warnsOf()
	})
}

func TestTheRulesOfARemovedTaskGoAfterADayUnlessItHasJobs(t *testing.T) {
	t.Parallel()
	inBubble(t, func(s *site, _ *proxy) {
		deploy := func(want string, tasks ...string) {
			s.Helper()
			s.deploy().having(tasks...).warnsOf()
			q := s.settings()
			s.equal(fmt.Sprint(slices.Sorted(slices.Values(q.OnFailure)), slices.Sorted(maps.Keys(q.TaskAttempts))), want+" "+want)
		}
		deploy("[bill mail sms]", "bill", "mail", "sms")
		id := s.send(s.task("sms", square), 1, ftqueue.Delay(9*day))
		deploy("[bill mail sms]", "bill")
		time.Sleep(day + time.Second)
		deploy("[bill sms]", "bill")
		must(s.client.API.RemoveItems(s.ctx, api.RemoveItemsRequest{Queue: s.queue, IDs: []uint64{id}}))
		deploy("[bill]", "bill")
		// All libraries have this form.
		note := must(s.client.API.GetItem(s.ctx, api.GetItemRequest{Queue: "ftqueue.releases.q", Key: new("tasks/q")}))
		s.equal(string(note.Item.Body), `{"tasks":["bill"],"gone":{}}`)
	})
}

func TestAnAppThatKeepsKeysIsToldToHaveAName(t *testing.T) {
	s, _ := onFake(t)
	for _, kept := range []time.Duration{0, day} {
		unnamed := s.with(ftqueue.Config{}).having("bill")
		unnamed.worker.SetQueue(api.SetQueueRequest{Queue: s.queue, Policy: &api.Policy{KeepKeys: &kept}})
		unnamed.drain()
		s.equal(strings.Contains(unnamed.log.String(), "would lose them unnoticed: set Config.App"), kept > 0)
	}
}
