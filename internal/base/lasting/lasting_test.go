package lasting

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Fault
		for i, step := range []struct {
			after time.Duration
			kind  Kind
			want  Change
		}{
			{0, None, Unchanged},
			{0, "full", Began},
			{24 * time.Hour, "full", Unchanged},
			{0, "denied", Began},
			{time.Minute, "full", Unchanged},
			{time.Minute, "denied", Unchanged},
			{memory, "full", Began},
			{0, None, Ended},
			{0, None, Unchanged},
			{0, "full", Began},
			{0, "denied", Began},
		} {
			time.Sleep(step.after)
			if got := f.Update(step.kind); got != step.want {
				t.Errorf("step %d: Update(%q) = %v, want %v", i, step.kind, got, step.want)
			}
		}
	})
}

func TestKeysAreIndependent(t *testing.T) {
	var faults Faults[string]
	for i, step := range []struct {
		key  string
		kind Kind
		want Change
	}{{"a", None, Unchanged}, {"a", "full", Began}, {"b", "full", Began}, {"a", None, Ended}, {"b", "full", Unchanged}} {
		if got := faults.Update(step.key, step.kind); got != step.want {
			t.Errorf("step %d: Update(%q, %q) = %v, want %v", i, step.key, step.kind, got, step.want)
		}
	}
}

func TestKindOf(t *testing.T) {
	dial := func(err error) error { return fmt.Errorf("cannot connect: %w", &net.OpError{Op: "dial", Err: err}) }
	groups := [][]error{
		{nil},
		{dial(syscall.ECONNREFUSED), dial(syscall.EHOSTUNREACH), dial(os.ErrDeadlineExceeded), context.DeadlineExceeded, io.EOF},
		{syscall.ENOSPC, &fs.PathError{Op: "write", Path: "a.tmp", Err: syscall.ENOSPC}},
		{syscall.EMFILE, &net.OpError{Op: "accept", Err: syscall.EMFILE}},
		{errors.New("failed at 02:07"), fmt.Errorf("again: %w", errors.New("failed at 02:08"))},
		{&net.AddrError{}},
		{WithKind("moved", io.EOF), fmt.Errorf("again: %w", WithKind("moved", errors.New("other words")))},
	}
	for i, group := range groups {
		for j, others := range groups {
			for _, err := range group {
				if got, want := KindOf(err) == KindOf(others[0]), i == j; got != want {
					t.Errorf("%v and %v are of one kind: %t, want %t", err, others[0], got, want)
				}
			}
		}
	}
}
