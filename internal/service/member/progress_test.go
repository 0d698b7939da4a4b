package member

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/due"
)

func TestCommandWaitsOnlyForProgress(t *testing.T) {
	const zones, patience = 20, commandWait + 20*waitPerZone
	for _, tt := range []struct {
		name   string
		counts []int // two seconds apart
		took   time.Duration
		want   error
	}{
		{"steady progress", []int{5, 10, 15, 20}, 8 * time.Second, nil},
		{"a member that gets no further", []int{5, 5, 5, 5}, 2*time.Second + patience, ErrUnconfirmed},
		{"too slow", []int{1, 2, 3, 4, 5, 6, 7, 8, 9}, maxCommandWait, ErrUnconfirmed},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := runWhileProgressing(zones, func(ctx context.Context, confirmed func(int)) error {
				for _, n := range tt.counts {
					if !due.Sleep(ctx, 2*time.Second) {
						return ErrUnconfirmed
					}
					confirmed(n)
				}
				return nil
			})
			if took := time.Since(began); !errors.Is(err, tt.want) || took != tt.took {
				t.Errorf("%s: got %v after %v, want %v after %v", tt.name, err, took, tt.want, tt.took)
			}
		})
	}
}
