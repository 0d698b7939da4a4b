package lasting

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
)

// Kind tells apart the faults that need different remedies. It is only compared, and never shown.
type Kind string

const (
	// None is the kind of a success.
	None Kind = ""
	// NoResponse is one kind for timeouts, refusals and resets, because a lost host causes all of them at random.
	NoResponse Kind = "no response"
)

// classified is an error that knows its kind.
type classified interface {
	error
	FaultKind() Kind
}

// KindOf returns the kind of an error, which may be nil. It never reads the text, which can have times, ports or counts.
func KindOf(err error) Kind {
	if err == nil {
		return None
	}
	if c, ok := errors.AsType[classified](err); ok {
		return c.FaultKind()
	}
	if isSilence(err) {
		return NoResponse
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return Kind(fmt.Sprintf("errno %d", errno))
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return Kind(fmt.Sprintf("%T", err))
}

func isSilence(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op != "accept" && op.Op != "listen" // those fail on this machine
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// WithKind gives a kind to an error that has no type of its own.
func WithKind(kind Kind, err error) error { return &kindError{err, kind} }

type kindError struct {
	error
	kind Kind
}

func (e *kindError) FaultKind() Kind { return e.kind }
func (e *kindError) Unwrap() error   { return e.error }
