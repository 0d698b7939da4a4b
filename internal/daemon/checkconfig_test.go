package daemon

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"geodns/internal/geo"

	"github.com/google/go-cmp/cmp"
)

// Each error in the geolocation files is reported separately.
func TestCheckGeoErrors(t *testing.T) {
	one, two := geo.Error{File: "a", Line: 1, Message: "x"}, geo.Error{File: "b", Message: "y"}
	tests := []struct {
		err  error
		want []geo.Error
	}{
		{nil, nil},
		{one, []geo.Error{one}},
		{errors.Join(one, geo.Errors{two, one}), []geo.Error{one, two, one}},
		{fmt.Errorf("in front: %w", geo.Errors{two}), []geo.Error{two}},
		{errors.New("z"), []geo.Error{{Message: "z"}}},
		{fmt.Errorf("w: %w", os.ErrNotExist), []geo.Error{{Message: "w: file does not exist"}}},
	}
	for _, tt := range tests {
		if d := cmp.Diff(tt.want, geoErrors(tt.err)); d != "" {
			t.Errorf("%v (-want +got):\n%s", tt.err, d)
		}
	}
}
