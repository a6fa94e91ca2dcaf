package ftqueue

import "cmp"

// KeyScope lets tasks share their deduplication keys: give each of them the same scope. By default, each task and each topic has its own.
// It panics if the name is empty.
func KeyScope(name string) Option {
	if name == "" {
		panic("ftqueue: a KeyScope cannot be empty: name one scope on the tasks that share keys")
	}
	return func(j *NewJob) { j.KeyScope = name }
}

// scope is empty for a job without a key.
func (j *NewJob) scope() string {
	if j.Key == "" {
		return ""
	}
	return shortened(cmp.Or(j.KeyScope, j.Topic, j.Task))
}
