package probe

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"geodns/internal/base/bulkinput"
)

// maxFile limits a file of states, and maxFirstLine what is used of any other status file, in bytes.
const (
	maxFile      = 1 << 20
	maxFirstLine = 4096
)

// Unlisted is the state of the targets that a file of states does not mention.
type Unlisted string

// Values of Unlisted. If an entry has one, its file is always a file of states.
const (
	UnlistedUp   Unlisted = "up"
	UnlistedDown Unlisted = "down"
)

var (
	errNoFile   = errors.New("the status file does not exist")
	errUnlisted = errors.New("not listed in the status file")
)

// File reads the configured status file, which must exist. If it begins with a state, that line is parsed like an
// agent's reply, and an empty file means that the target is up. See stateIn for a file with a line for each target.
func (r *attempt) File() (string, error) {
	e, err := r.t.entry()
	if err != nil {
		return "", err
	}
	if e.File == "" {
		return "", local("entry %q in the \"checks\" section of geodns.yaml has no \"file\" setting", r.c.Use)
	}
	f := e.read()
	select {
	case <-r.ctx.Done():
		return "", local("timed out reading the status file for %q; check for an unresponsive network file system", r.c.Use)
	case <-f.done:
	}
	r.res.Replied = f.err == nil
	switch s := e.states(f.text); {
	case errors.Is(f.err, errNoFile) && e.Unlisted != "":
		return "", local("%s does not exist", e.File) // it may be about to be replaced
	case f.err != nil:
		return "", f.err
	case e.Unlisted != "" || s.isList:
		return r.stateIn(e, s)
	}
	return r.parseFile(f.text)
}

// fileRead is a read of a status file, shared by concurrent probes.
type fileRead struct {
	done chan struct{}
	text string
	err  error
}

// read starts reading the status file, or joins a read already in progress. Reads from a hung file
// system cannot be interrupted, so this limits the leak to one goroutine.
func (e *Entry) read() *fileRead {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reading == nil {
		f := &fileRead{done: make(chan struct{})}
		e.reading = f
		go func() {
			f.text, f.err = readFile(e.File)
			e.mu.Lock()
			e.reading = nil
			e.mu.Unlock()
			close(f.done)
		}()
	}
	return e.reading
}

func readFile(name string) (string, error) {
	// Without O_NONBLOCK, opening a FIFO that has no writer would block.
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", errNoFile
	case err != nil:
		return "", local("%v", err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return "", local("%v", err)
	}
	if !st.Mode().IsRegular() {
		return "", local("%s is not a regular file", name)
	}
	data, err := io.ReadAll(io.LimitReader(bulkinput.Text(f), maxFile+1))
	if err != nil {
		return "", local("%v", err)
	}
	return string(data), nil
}

// parseFile applies the first line that is not blank or a comment.
func (r *attempt) parseFile(text string) (string, error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		reason, err := r.applyAgentLine(line[:min(len(line), maxFirstLine)])
		if err != nil {
			return "", fmt.Errorf("status file: %w", err)
		}
		return "status file: " + reason, nil
	}
	return "the status file exists", nil
}
