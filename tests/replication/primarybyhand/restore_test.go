package primarybyhand

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

func (s *server) backUp() (file string) {
	s.c.Helper()
	file = filepath.Join(s.c.TempDir(), "backup.tar")
	s.MustRun("backup", file, "--config", s.Path("geodns.yaml"))
	return file
}

// restoreFrom replaces all of the server's files.
func (s *server) restoreFrom(file string) {
	s.c.Helper()
	s.Kill()
	s.c.must(os.RemoveAll(s.Dir))
	harness.MustRun(s.c, "tar", "-C", "/", "-xf", file, s.Dir[1:])
	s.Start()
}

// The server is alone, so that no other can supply what the backup lacks.
func TestBackupDuringUpdates(t *testing.T) {
	c, s, _, _ := newCluster(t)
	s.Write("geodns.yaml", c.common()+fmt.Sprintf("listen: [\"%s:53\"]\nlimits: {tcp-per-client: 512}\n", s.Addr)) // all clients share an address
	s.Start()
	c.await("the zone is signed", func(s *server) error { _, err := s.key(); return err })
	key, err := s.key()
	c.must(err)
	s.MustRun("drain", "fra")
	clients, before := 10, int64(50)
	if measuring {
		clients, before = 200, 10_000
	}
	var acknowledged sync.Map
	var count atomic.Int64
	var stops []func()
	start := time.Now()
	for client := range clients {
		stops = append(stops, harness.Repeat(t, 190*time.Millisecond, func(i int) {
			if name := fmt.Sprintf("u%d-%d", client, i); s.update(name) == nil {
				acknowledged.Store(name, count.Add(1))
			}
		}))
	}
	c.await("updates are acknowledged", func(*server) error { return unless(count.Load() >= before, count.Load()) })
	began, promised := time.Now(), count.Load()
	file := s.backUp()
	t.Logf("%d updates at %.0f a second, then %d during the backup, which took %v",
		promised, float64(promised)/began.Sub(start).Seconds(), count.Load()-promised, time.Since(began))
	for _, stop := range stops {
		stop()
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("the backup is %+v (%v), want mode 600", info, err)
	}
	s.fails("backup --config "+s.Path("geodns.yaml")+" "+file, "already exists")
	s.fails("backup --config "+s.Path("geodns.yaml")+" "+s.Path("zones/b.tar"), "is part of the backup")
	s.Write("other.yaml", "store: other.db\n")
	s.fails("backup --config "+s.Path("other.yaml")+" "+file+"2", "is not the store that this server has open")

	s.restoreFrom(file)
	c.awaitAnswer("www", "192.0.2.17")
	for name, n := range acknowledged.Range {
		if n.(int64) <= promised {
			c.must(s.expect(name.(string), added))
		}
	}
	s.add("later")
	restored, err := s.key()
	c.must(cmp.Or(err, unless(fmt.Sprint(restored) == key.String(), restored), unless(s.files("state/*corrupt*") == nil, "the store is corrupt")))
	hidden := regexp.MustCompile(`(?m)^\S*_.*\n`) // steering records are not signed
	s.Write("export", hidden.ReplaceAllString(s.MustRun("zone", "export", "--all", origin), ""))
	harness.MustRun(t, "dnssec-verify", "-z", "-o", origin, s.Path("export"))
}

func TestRestoreFromBeforeKeyRotation(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.begin()
	file := ns1.backUp()
	for _, keys := range []string{secret(0) + "\n" + secret(1), secret(1) + "\n" + secret(0), secret(1)} {
		c.write("fleet.key", keys+"\n")
		for _, s := range c.servers {
			s.MustRun("reload")
		}
	}
	ns1.add("later")
	ns1.restoreFrom(file)
	c.await("the first incident names the cause", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		outages := control.Outages(status.Incidents)
		return unless(len(outages) > 0 && strings.Contains(fmt.Sprint(outages[0].Next), "key rotation"), status.Incidents)
	}, ns1)
	ns1.Write("fleet.key", secret(1)+"\n")
	ns1.MustRun("reload")
	ns1.add("restored")
	c.awaitAnswer("later", added)
}
