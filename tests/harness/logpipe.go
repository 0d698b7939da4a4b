package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// LogPipe stands for the program that reads a server's log, such as journald. It outlasts restarts and upgrades.
type LogPipe struct {
	m       *Machine
	in, out *os.File
	file    *os.File
	copying sync.WaitGroup
}

// AttachLogPipe sends the log through a pipe, from the next start on.
func (m *Machine) AttachLogPipe() *LogPipe {
	m.t.Helper()
	out, in, err := os.Pipe()
	m.must(err)
	file, err := os.OpenFile(m.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	m.must(err)
	m.logPipe = &LogPipe{m: m, in: in, out: out, file: file}
	m.logPipe.Resume()
	return m.logPipe
}

// Stall stops reading and fills the pipe, so that the server's next write blocks.
func (p *LogPipe) Stall() {
	p.m.t.Helper()
	p.stopCopying()
	// A duplicate would share O_NONBLOCK with the server.
	fd, err := unix.Open(fmt.Sprint("/proc/self/fd/", p.in.Fd()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	p.m.must(err)
	defer unix.Close(fd)
	for err == nil {
		_, err = unix.Write(fd, []byte{0})
	}
	if !errors.Is(err, unix.EAGAIN) {
		p.m.must(err)
	}
}

// Resume undoes Stall.
func (p *LogPipe) Resume() {
	p.m.must(p.out.SetReadDeadline(time.Time{}))
	p.copying.Go(p.copyToFile)
}

// Close ends the reader for good, so that the server's next write raises SIGPIPE.
func (p *LogPipe) Close() { p.m.must(p.out.Close()) }

func (p *LogPipe) stopCopying() {
	_ = p.out.SetReadDeadline(time.Now()) // it fails after Close, which also stops the copying
	p.copying.Wait()
}

func (p *LogPipe) copyToFile() {
	buf := make([]byte, 64<<10)
	for {
		n, err := p.out.Read(buf)
		if err != nil {
			return
		}
		_, _ = p.file.Write(bytes.ReplaceAll(buf[:n], []byte{0}, nil)) // without the filling of Stall
	}
}

// readToEnd completes the log after the server's last exit.
func (p *LogPipe) readToEnd() {
	p.stopCopying()
	_ = p.in.Close()
	_ = p.out.SetReadDeadline(time.Now().Add(Patience))
	p.copyToFile()
	_ = p.out.Close()
	_ = p.file.Close()
}
