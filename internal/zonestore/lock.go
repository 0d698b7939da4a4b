package zonestore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// openLocked opens a file like os.OpenFile and waits for the same lock that bbolt uses. It returns
// errReopen if the file was replaced in the meantime.
func openLocked(path string, flag int, wait time.Duration) (*os.File, error) {
	f, err := openFile(path, flag)
	if err != nil {
		return nil, err
	}
	how := unix.LOCK_EX
	if flag == os.O_RDONLY {
		how = unix.LOCK_SH
	}
	return lockOrClose(f, how, wait)
}

func lockOrClose(f *os.File, how int, wait time.Duration) (*os.File, error) {
	err := lock(f, how, wait)
	if err == nil {
		err = sameFile(f, f.Name())
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func lock(f *os.File, how int, wait time.Duration) error {
	for began := time.Now(); ; time.Sleep(lockRetry) {
		err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, unix.EINTR):
		case !errors.Is(err, unix.EWOULDBLOCK):
			return fmt.Errorf("cannot lock file: %w", err)
		case time.Since(began) >= wait, isRunning(f):
			return fmt.Errorf("the file is in use by %s; stop that process, or set \"store\" to another path in geodns.yaml", holder(f))
		}
	}
}

// running is the offset of a byte-range lock far past the end of the file. The process that has the
// store open holds this lock until shutdown begins, so other processes can tell whether the file
// will be released soon.
const running = 1 << 50

// markRunning takes or releases the lock that marks this process as running. If locking fails,
// other processes just wait until they time out.
func markRunning(f *os.File, kind int16) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: running, Len: 1})
}

func isRunning(f *os.File) bool {
	l := unix.Flock_t{Type: unix.F_RDLCK, Start: running, Len: 1}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &l) == nil && l.Type != unix.F_UNLCK
}

// sameFile returns errReopen if path no longer refers to f.
func sameFile(f *os.File, path string) error {
	mine, err := f.Stat()
	if err != nil {
		return err
	}
	now, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(mine, now) {
		return errReopen
	}
	return err
}

// holder describes the process that has locked f, using /proc where possible.
func holder(f *os.File) string {
	const unknown = "another process"
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		return unknown
	}
	locks, err := readSome("/proc/locks", 1<<20)
	if err != nil {
		return unknown
	}
	pid := lockOwner(locks, stat.Ino)
	if pid == 0 {
		return unknown
	}
	// Escape the process name, so that the message stays on one line.
	name, err := readSome(fmt.Sprintf("/proc/%d/comm", pid), 64)
	if err != nil {
		return fmt.Sprintf("pid %d", pid)
	}
	return fmt.Sprintf("%s (pid %d)", strings.Trim(strconv.Quote(strings.TrimSpace(name)), `"`), pid)
}

func readSome(path string, most int64) (string, error) {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, most))
	return string(data), err
}

// lockOwner returns the pid that holds the lock on an inode, or 0 if no holder is visible. locks is
// the text of /proc/locks, with lines such as "4: FLOCK ADVISORY WRITE 1234 fe:00:5678 0 EOF".
//
// Only the inode is compared, because on some file systems the device numbers differ from stat's.
func lockOwner(locks string, inode uint64) int {
	for line := range strings.Lines(locks) {
		words := strings.Fields(line)
		if len(words) != 8 || words[1] != "FLOCK" {
			continue
		}
		if i := strings.LastIndexByte(words[5], ':'); words[5][i+1:] != strconv.FormatUint(inode, 10) {
			continue
		}
		if pid, err := strconv.Atoi(words[4]); err == nil && pid > 0 {
			return pid
		}
	}
	return 0
}
