package zonestore

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

const (
	crashZones = 4
	// crashWindow is the number of hosts in a zone, once its serial is high enough.
	crashWindow = 40
	// crashFiller is the padding, in octets, that makes the first zone span several transactions.
	crashFiller = 5 << 20
)

func crashZone(i int) wire.Domain { return name(fmt.Sprintf("z%d.example.", i)) }

// atSerial returns the records of zone i at a serial. Each version adds a host and removes the
// oldest.
func atSerial(i int, serial uint32) Records {
	apex := crashZone(i)
	return func(yield func(*wire.RR) error) error {
		soa := soaOf(apex, serial)
		err := yield(&soa)
		for n := serial - min(serial, crashWindow); n < serial && err == nil; n++ {
			rr := hostOf(apex, n)
			err = yield(&rr)
		}
		if i > 0 {
			return err
		}
		rr := wire.RR{Owner: []byte(apex), Type: 65280, Data: make([]byte, 32<<10)}
		for n := 0; n < crashFiller && err == nil; n += len(rr.Data) {
			rr.TTL = uint32(n)
			err = yield(&rr)
		}
		return err
	}
}

// nextSerial returns the change from serial to the next version.
func nextSerial(i int, serial uint32) *Change {
	apex := crashZone(i)
	c := step(apex, serial, 1)
	if serial >= crashWindow {
		c.Del = append(c.Del, hostOf(apex, serial-crashWindow))
	}
	return c
}

// changeZones changes all zones concurrently in a loop, printing the zone and serial after each
// change.
func changeZones(path string, log *slog.Logger) error {
	s, err := Open(path, log)
	if err != nil {
		return err
	}
	s.SetLimits(Limits{Changes: 100})
	failed := make(chan error)
	for i := range crashZones {
		go func() { failed <- changeZone(s, i) }()
	}
	return <-failed
}

func changeZone(s *Store, i int) error {
	apex := crashZone(i)
	serial := uint32(0)
	z, err := s.Zone(apex)
	switch {
	case err == nil:
		serial = z.Newest.Serial
	case !errors.Is(err, ErrNotFound):
		return err
	}
	for n := 0; ; n++ {
		switch what := rand.IntN(100); {
		case serial == 0 || what == 0:
			err = s.PutContent(apex, Current, Version{Serial: serial + 10}, Hash{}, atSerial(i, serial+10))
			serial += 10
		case what < 4:
			err = s.Compact(apex, atSerial(i, serial-min(serial-1, rand.Uint32N(3))))
			if errors.Is(err, ErrNotFound) {
				// That serial is not in the journal.
				err = nil
			}
		case what < 8:
			err = s.Append(apex, nextSerial(i, serial), nextSerial(i, serial+1), nextSerial(i, serial+2))
			serial += 3
		default:
			err = s.Append(apex, nextSerial(i, serial))
			serial++
		}
		if err != nil {
			return err
		}
		if _, err := fmt.Printf("%d %d\n", i, serial); err != nil {
			return err
		}
	}
}

// killAtRandom kills a child at a random moment, which is after its first change if working is set.
// It returns each zone's last acknowledged serial.
func killAtRandom(t *testing.T, path string, working bool) map[int]uint32 {
	t.Helper()
	c, pipe, errs := startChild(t, "zones", path)
	out := bufio.NewReader(pipe)
	if working {
		_, _ = out.Peek(1)
	}
	wait := time.Duration(rand.Int64N(int64(120 * time.Millisecond)))
	kill := time.AfterFunc(wait, func() { _ = c.Process.Kill() })
	defer kill.Stop()
	text, err := io.ReadAll(out)
	must(t, err)
	if err := c.Wait(); errs.Len() > 0 || c.ProcessState.Exited() {
		t.Fatalf("the child ended by itself: %v, %s", err, errs)
	}
	done := map[int]uint32{}
	// The last line may be incomplete.
	for line := range strings.Lines(string(text)) {
		var i int
		var serial uint32
		if n, _ := fmt.Sscanf(line, "%d %d\n", &i, &serial); n == 2 && strings.HasSuffix(line, "\n") {
			done[i] = serial
		}
	}
	return done
}

// A crash never loses an acknowledged change or leaves a partial one. Each zone loads at its last
// acknowledged serial or the next one, with a consistent journal.
func TestKilledWhileChangingZones(t *testing.T) {
	suite.Slow(t)
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	kept := map[int]uint32{}
	staged, seen := 0, 0
	for n := range suite.Count(t, 20, 40) {
		// On a slow disk, a child may need longer than the random wait for its first change.
		maps.Copy(kept, killAtRandom(t, path, n%4 == 3))
		if n := strandedIn(t, path); n > 0 {
			staged++
		}
		s := mustOpen(t, path, &log)
		for i := range crashZones {
			z, err := s.Zone(crashZone(i))
			if errors.Is(err, ErrNotFound) && kept[i] == 0 {
				continue
			}
			must(t, err)
			seen++
			// The initial snapshot or a serial jump may have been in progress.
			if got := z.Newest.Serial; got < kept[i] || got > kept[i]+10 {
				t.Errorf("zone %d has serial %d; %d was done", i, got, kept[i])
			}
			kept[i] = z.Newest.Serial
			checkZone(t, s, i, &z)
		}
		tidy(t, s)
		mustClose(t, s)
	}
	t.Logf("%d zones looked at, %d times something was staged", seen, staged)
	if seen == 0 || log.Len() > 0 {
		t.Errorf("checked %d zones after the crashes, want some and an empty log: %s", seen, log.String())
	}
}

// strandedIn counts the unreferenced generations in a file.
func strandedIn(t *testing.T, path string) (n int) {
	t.Helper()
	s := newStore(path, (&logged{}).logger())
	defer s.abandon()
	if err := s.load(os.O_RDWR, 0); err != nil {
		// There may be no file yet.
		return 0
	}
	there, used := generationsIn(t, s)
	for gen := range there {
		if !used[gen] {
			n++
		}
	}
	return n
}

// checkZone compares a stored zone with the expected records for its serial.
func checkZone(t *testing.T, s *Store, i int, z *ZoneInfo) {
	t.Helper()
	have := map[string]bool{}
	key := func(rr *wire.RR) string {
		return fmt.Sprint(rr.Owner, rr.Type, rr.TTL) + string(rr.Data)
	}
	change := func(list []wire.RR, add bool) {
		for i := range list {
			k := key(&list[i])
			if have[k] == add {
				t.Errorf("a change removes a missing record, or adds an existing one: %v", list[i])
			}
			if have[k] = add; !add {
				delete(have, k)
			}
		}
	}
	_, err := s.Load(z.Apex, func(rr *wire.RR) error { have[key(rr)] = true; return nil },
		func(c *Change) error { change(c.Del, false); change(c.Add, true); return nil })
	must(t, err)
	want := map[string]bool{}
	must(t, atSerial(i, z.Newest.Serial)(func(rr *wire.RR) error { want[key(rr)] = true; return nil }))
	if !maps.Equal(have, want) {
		t.Errorf("zone %d at serial %d is another: %d records, not %d", i, z.Newest.Serial, len(have), len(want))
	}
	list := serials(t, s, z.Apex, z.Oldest)
	if last := list[len(list)-1]; len(list) != z.Changes+1 || last != z.Newest.Serial {
		t.Errorf("the journal of zone %d has %d changes and ends at %d: %+v", i, len(list)-1, last, z)
	}
}

// fillDisk fills a small file system in a private mount namespace and prints the results.
func fillDisk(dir string, log *slog.Logger) error {
	if err := errors.Join(unix.Mount("none", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""),
		unix.Mount("tmpfs", dir, "tmpfs", 0, "size=24m")); err != nil {
		return err
	}
	// Simulate another program's data, which is removed later to free space.
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 6<<20), 0o600); err != nil {
		return err
	}
	path := filepath.Join(dir, "geodns.db")
	s, err := Open(path, log)
	if err != nil {
		return err
	}
	apex, other := name("example.org."), name("example.com.")
	if err := errors.Join(s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)), s.Append(apex, step(apex, 1, 1)),
		s.PutContent(other, Current, Version{Serial: 1}, Hash{}, small(other, 1))); err != nil {
		return err
	}
	// First write an oversized zone, then fill the disk with small concurrent changes.
	err = s.PutContent(apex, Current, Version{Serial: 9}, Hash{}, largeZone(apex, 9, 3_000_000))
	fmt.Println("contents:", errors.Is(err, ErrFull), err)
	if err := os.WriteFile(filepath.Join(dir, "rest"), make([]byte, 23<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("the disk is not full: %w", err)
	}
	serial, err := appendUntilFull(s, apex, 2)
	fmt.Println("changes:", errors.Is(err, ErrFull), err)
	for range 3 {
		if _, err := appendUntilFull(s, apex, serial); !errors.Is(err, ErrFull) {
			return fmt.Errorf("not full any more: %w", err)
		}
	}
	if err := holdsSerial(s, apex, serial); err != nil {
		return err
	}
	// The store can be reopened on a full disk, and the refused changes are still absent.
	if err := s.Close(); err != nil {
		return err
	}
	if s, err = Open(path, log); err != nil {
		return err
	}
	if err := errors.Join(holdsSerial(s, apex, serial), holdsSerial(s, other, 1), os.Remove(ballast)); err != nil {
		return err
	}
	err = errors.Join(s.Append(apex, step(apex, serial, 1)), s.Append(other, step(other, 1, 1)), holdsSerial(s, apex, serial+1),
		s.PutContent(apex, Current, Version{Serial: serial + 9}, Hash{}, small(apex, serial+9)), holdsSerial(s, apex, serial+9), s.Close())
	if err == nil {
		fmt.Println("works again")
	}
	return err
}

// appendUntilFull appends changes concurrently until they fail, and returns the last accepted
// serial.
func appendUntilFull(s *Store, apex wire.Domain, serial uint32) (uint32, error) {
	var group sync.WaitGroup
	var mu sync.Mutex
	var failed error
	for range 4 {
		group.Go(func() {
			for {
				mu.Lock()
				from, err := serial, failed
				mu.Unlock()
				if err != nil {
					return
				}
				c := step(apex, from, 1)
				c.Add = append(c.Add, wire.RR{Owner: []byte(apex), Type: 65280, TTL: from, Data: make([]byte, 10_000)})
				err = s.Append(apex, c)
				mu.Lock()
				if err == nil {
					serial = c.Serial
				} else if !errors.Is(err, ErrOutOfSequence) {
					failed = err
				}
				mu.Unlock()
			}
		})
	}
	group.Wait()
	return serial, failed
}

// holdsSerial returns an error unless the zone is readable and has the given serial.
func holdsSerial(s *Store, apex wire.Domain, serial uint32) error {
	var soa []byte
	keep := func(list []wire.RR) {
		for i := range list {
			if list[i].Type == wire.TypeSOA {
				soa = bytes.Clone(list[i].Data)
			}
		}
	}
	_, err := s.Load(apex, func(rr *wire.RR) error { keep([]wire.RR{*rr}); return nil }, func(c *Change) error { keep(c.Add); return nil })
	if err != nil {
		return err
	}
	if got, _ := wire.SOASerial(soa); got != serial {
		return fmt.Errorf("%s is at serial %d, not %d", apex.String(), got, serial)
	}
	return nil
}

// A full disk causes a clear error but no data loss. Writes resume once space is available.
func TestFullDisk(t *testing.T) {
	suite.Slow(t)
	c := exec.Command(os.Args[0], t.TempDir())
	c.Env = append(os.Environ(), child+"=disk")
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNS}
	if os.Geteuid() != 0 {
		c.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	out, err := c.CombinedOutput()
	// Mounting fails without permission, or if the root directory is not a mount point.
	if errors.Is(err, unix.EPERM) || bytes.Contains(out, []byte(unix.EPERM.Error())) || bytes.Equal(bytes.TrimSpace(out), []byte(unix.EINVAL.Error())) {
		// TestNoSpace covers similar cases with a file size limit.
		t.Skipf("no file system can be mounted here: %v, %s", err, out)
	}
	lines := slices.Collect(strings.Lines(string(out)))
	// Ignore the log lines about failing to write the serials file.
	lines = slices.DeleteFunc(lines, func(l string) bool { return strings.HasPrefix(l, "time=") })
	if err != nil || len(lines) != 3 || lines[2] != "works again\n" {
		t.Fatalf("the child ended with %v, want two failed writes and a recovery: %s", err, out)
	}
	for i, what := range []string{"contents", "changes"} {
		if !strings.HasPrefix(lines[i], what+": true cannot write ") || !strings.Contains(lines[i], "disk full: ") || !strings.Contains(lines[i], "free some space") {
			t.Errorf("the child printed %q, want a full disk and its remedy for the %s", lines[i], what)
		}
	}
}
