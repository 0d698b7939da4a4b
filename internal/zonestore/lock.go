package zonestore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/osfile"
)

// openLocked opens a file like os.OpenFile and waits for the same lock that bbolt uses. It returns
// errReopen if the file was replaced in the meantime.
func openLocked(path string, flag int, wait time.Duration) (*os.File, error) {
	f, err := openFile(path, flag)
	if err != nil {
		return nil, err
	}
	return lockOrClose(f, flag == os.O_RDONLY, wait)
}

func lockOrClose(f *os.File, shared bool, wait time.Duration) (*os.File, error) {
	err := lock(f, shared, wait)
	if err == nil {
		err = sameFile(f, f.Name())
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func lock(f *os.File, shared bool, wait time.Duration) error {
	for began := time.Now(); ; time.Sleep(lockRetry) {
		err := osfile.TryLock(f, shared)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, syscall.EINTR):
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return fmt.Errorf("cannot lock file: %w", err)
		case time.Since(began) >= wait, time.Since(began) >= killWait && isRunning(f):
			return fmt.Errorf("%w by %s", ErrInUse, holder(f))
		}
	}
}

// InUse reports whether another process holds a lock that would keep Open out. It takes the lock for an
// instant, which only makes a concurrent Open try again.
func InUse(path string) bool {
	f, err := openFile(path, os.O_RDWR)
	readOnly := isUnwritable(err)
	if readOnly {
		f, err = openFile(path, os.O_RDONLY)
	}
	if err != nil {
		return false
	}
	defer f.Close()
	if err := osfile.TryLock(f, readOnly); err != nil {
		return errors.Is(err, syscall.EWOULDBLOCK)
	}
	_ = osfile.Unlock(f) // a child that is being forked would keep the lock after Close
	return false
}

// sameFile returns errReopen if path no longer refers to f.
func sameFile(f *os.File, path string) error {
	mine, err := f.Stat()
	if err != nil {
		return err
	}
	now, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(mine, now)) {
		return errReopen
	}
	return err
}

// holder describes the process that has locked f, using /proc where possible.
func holder(f *os.File) string {
	const unknown = "another process"
	info, err := f.Stat()
	if err != nil {
		return unknown
	}
	locks, err := readSome("/proc/locks", 1<<20)
	if err != nil {
		return unknown
	}
	pid := lockOwner(locks, osfile.ID(info).Inode)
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
