package files

import (
	"cmp"
	"sync"

	"geodns/internal/control"
)

// History records the outcome of reloads. The zero value is ready to use.
type History struct {
	mu sync.Mutex
	r  Reloads
}

// Reloads holds the results of all reloads since startup.
type Reloads struct {
	OK, Broken, Failed uint64
	Latest             *control.Reload // immutable; nil before the first
	// Restart lists the changed configuration keys that require a restart.
	Restart []string
	// configuration and files are the errors from the last attempt to read each. They are separate
	// so that reading a zone file does not clear a configuration error.
	configuration, files error
}

// Err returns the error from the last attempt to read the configuration or zone files.
func (r Reloads) Err() error { return cmp.Or(r.configuration, r.files) }

// note records the result of a reload. asked is true if the configuration was also reloaded.
func (h *History) note(r control.Reload, asked bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case r.Error != "":
		h.r.Failed++
	case r.BrokenAll > 0:
		h.r.Broken++
	default:
		h.r.OK++
	}
	h.r.Latest = &r
	if asked && r.Error == "" {
		h.r.Restart = r.Restart
	}
}

// Reloads returns the results so far.
func (h *History) Reloads() Reloads {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.r
}

// configured records the result of reloading the configuration.
func (h *History) configured(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.r.configuration = err
}

// restartNeeded records the keys that a reload, which no command has asked for, could not apply.
func (h *History) restartNeeded(keys []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.r.Restart = keys
}

// read records the result of reading zone files.
func (h *History) read(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.r.files = err
}
