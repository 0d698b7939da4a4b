package humanize

import "errors"

// Advised is an error with a remedy that does not suit every caller.
type Advised struct {
	Err    error
	Remedy string
}

func (e Advised) Error() string { return e.Err.Error() + "; " + e.Remedy }
func (e Advised) Unwrap() error { return e.Err }

// WithoutRemedy returns the cause of an Advised error, and any other error as it is.
func WithoutRemedy(err error) error {
	if e, ok := errors.AsType[Advised](err); ok {
		return e.Err
	}
	return err
}
