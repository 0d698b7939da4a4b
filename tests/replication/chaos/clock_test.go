package chaos

import (
	"errors"
	"net/http"
	"time"
)

// hasOffset checks the server's clock by the date of an HTTP response.
func (s *server) hasOffset(offset time.Duration) error {
	r, err := s.control.Get("http://geodns/v1/zones")
	if _, err := body(r, err); err != nil {
		return err
	}
	date, err := http.ParseTime(r.Header.Get("Date"))
	return errors.Join(err, unless((time.Until(date)-offset).Abs() < 5*time.Second, date))
}
