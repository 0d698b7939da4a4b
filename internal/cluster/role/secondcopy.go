package role

import (
	"context"
	"errors"
	"slices"
)

// ErrNoStandby means that the in-sync set has only the primary.
var ErrNoStandby = errors.New("there is no standby")

// AskStandby has the set confirm the current versions of some zones, so that they survive a takeover. Unlike an update, it
// never marks the standby as late, because a command can change more zones than any member fetches within LateAfter.
func (a *Auto) AskStandby(ctx context.Context, zones []string) error {
	t := a.term.Load()
	if t == nil {
		return errTermEnded
	}
	t.mu.Lock()
	open := t.open
	awaited := slices.Clone(t.awaited)
	t.mu.Unlock()
	switch {
	case !open, t.ctx.Err() != nil:
		return errTermEnded
	case len(awaited) == 0:
		return ErrNoStandby
	}
	for _, s := range awaited {
		if err := t.confirmUntilReleased(ctx, s, zones); err != nil {
			return err
		}
	}
	return nil
}

// confirmUntilReleased is like confirm, but gives up once the member has left the set.
func (t *term) confirmUntilReleased(ctx context.Context, s *standby, zones []string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return t.confirm(ctx, s.Process, zones)
}
