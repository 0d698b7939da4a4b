package osfile

import "golang.org/x/sys/unix"

// fileUse follows the events of one file. They name no process, and the kernel merges equal ones, so the count of opens
// can be wrong. It therefore only tells a writer from the commands that set a file's times.
type fileUse struct {
	phase phase
	opens int
	// opensAtWrite is the count at the last write. touched means that a later opener has set the file's attributes.
	opensAtWrite int
	touched      bool
	// size is that of the last look, and closed means that a writer has finished since.
	size    int64
	closed  bool
	awaited bool // the file has been reported as open
}

type phase uint8

const (
	idle phase = iota
	// doubtful follows a creation, or a change while the file did not seem to be open. Its cause may be a hard link or a new
	// modification time, which no close follows, or a writer whose open was missed.
	doubtful
	written
	// shared is like written, after a close that was probably that of touch.
	shared
)

func (u *fileUse) isWritten() bool { return u.phase >= written }

// note takes an event that leaves the file at its name.
func (u *fileUse) note(mask uint32) {
	switch {
	case mask&unix.IN_CREATE != 0:
		*u = fileUse{phase: doubtful, closed: true}
	case mask&unix.IN_OPEN != 0:
		u.opens++
	case mask&unix.IN_MODIFY != 0:
		u.noteChange()
	case mask&unix.IN_ATTRIB != 0:
		u.touched = u.touched || u.opens > u.opensAtWrite
	case mask&unix.IN_CLOSE != 0:
		u.noteClose(mask&unix.IN_CLOSE_WRITE != 0)
	}
}

func (u *fileUse) noteChange() {
	u.opensAtWrite = max(u.opens, 1)
	u.touched = false
	if u.opens > 0 {
		u.phase = written
	} else {
		u.phase = max(u.phase, doubtful)
	}
}

func (u *fileUse) noteClose(couldWrite bool) {
	u.opens = max(u.opens-1, 0)
	switch {
	case couldWrite && u.isWritten() && u.touched && u.opens > 0:
		u.phase = shared
		u.touched = false
	case couldWrite, u.phase == shared && u.opens == 0:
		*u = fileUse{opens: u.opens, closed: true}
	}
}

// look settles a doubt by the file's size. An empty file may be that of the shell's ">", for which old kernels report
// the change before the open.
func (u *fileUse) look(size int64) {
	if u.phase == doubtful {
		u.phase = idle
		if size == 0 || (size != u.size && !u.closed) {
			u.phase = written
		}
	}
	u.size = size
	u.closed = false
}
