package lists

import (
	"slices"
	"strconv"
	"testing"
	"time"
)

func TestMap(t *testing.T) {
	if got, want := Strings([]time.Month{time.May, time.March}), []string{"May", "March"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Map([]int{}, strconv.Itoa); got != nil {
		t.Errorf("got %#v for an empty list, want nil", got)
	}
}

func TestAppendNew(t *testing.T) {
	for item, want := range map[int][]int{3: {3, 1}, 2: {3, 1, 2}} {
		if got := AppendNew([]int{3, 1}, item); !slices.Equal(got, want) {
			t.Errorf("appending %d: got %v, want %v", item, got, want)
		}
	}
}
