// Package retryafter reads how long an HTTP server asks its client to wait.
package retryafter

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// Pause returns the pause in a response's Retry-After header (RFC 9110 10.2.3), or false if the header is
// missing or invalid. A date in the past gives a negative pause.
func Pause(h http.Header, now time.Time) (time.Duration, bool) {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second, true
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0, false
	}
	return until.Sub(ServerTime(h, now)), true
}

// ServerTime returns the time of a response on the server's clock, or else now.
func ServerTime(h http.Header, now time.Time) time.Time {
	if theirs, err := http.ParseTime(h.Get("Date")); err == nil {
		return theirs
	}
	return now
}
