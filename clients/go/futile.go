package ftqueue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// errFutile is the cause of refusing a job that the cluster would accept, and then lose.
var errFutile = errors.New("the job would never run")

func futile(format string, args ...any) error {
	err := notExecuted("invalid_argument", "FIELD_OUT_OF_RANGE", fmt.Sprintf(format, args...))
	err.cause = errFutile
	return err
}

// curePause is longer than the delay of a misfit, because each further run repeats the work that no step has saved.
const curePause = 10 * time.Minute

// refusedSend ends a run whose child or follow-up was refused. If a deploy can mend the send, the job waits for that at no cost.
func refusedSend(err error) error {
	if errors.Is(err, errFutile) {
		// The cluster reports a stall if an error begins like this.
		return &ending{error: fmt.Errorf("waits for a worker with other code: %w", err), delay: new(curePause), untried: true}
	}
	return refused(err)
}

// checkUse takes a job whose Key and Group are not shortened yet.
func (c *Client) checkUse(job NewJob) error {
	if batch, ok := job.Args.(newBatch); ok {
		for _, child := range batch.children {
			if err := c.checkUse(child); err != nil {
				return err
			}
		}
		job.Args = batch.args
	}
	return cmp.Or(checkTemplate(job, "Key", job.Key), checkTemplate(job, "Group", job.Group), c.checkAge(job))
}

// It matches {user} and {user.id}, also as ${user} or {{.User}}.
var placeholder = regexp.MustCompile(`\{\s*\.?(\w+)[\w.]*\s*\}`)

// checkTemplate refuses a text that names an argument in braces. It is not filled in, because it can come from outside.
func checkTemplate(job NewJob, option, text string) error {
	// The sender of a batch has checked its children.
	if job.isForwarded || !strings.Contains(text, "{") {
		return nil
	}
	var args map[string]json.RawMessage
	body, _ := marshalValue(job.Args)
	_ = json.Unmarshal(body, &args)
	for _, match := range placeholder.FindAllStringSubmatch(text, -1) {
		for name := range args {
			// If the arguments have the braces too, the text was made of them.
			if strings.EqualFold(name, match[1]) && !bytes.Contains(body, []byte(match[0])) {
				return futile("all jobs of %s would share the %s %q, because that is no template: put the value of %s into the text",
					cmp.Or(job.Task, job.Topic), option, text, name)
			}
		}
	}
	return nil
}

// checkAge knows the job's own MaxAge, and the one that a worker of this client declares for its queue.
func (c *Client) checkAge(job NewJob) error {
	delay, ages := max(value(job.Delay), time.Until(job.DueTime)), []time.Duration{value(job.MaxAge)}
	if declared, has := c.maxAges.Load(job.Queue); has && job.Topic == "" {
		ages = append(ages, declared.(time.Duration))
	}
	for _, age := range ages {
		if 0 < age && age <= delay {
			return futile("a job of %s would be removed after %v, before it is due: shorten its delay, or raise MaxAge", cmp.Or(job.Task, job.Topic), age)
		}
	}
	return nil
}
