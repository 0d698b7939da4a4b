package transfers

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// When the disk is full, updates are refused with a logged reason and zones are still served.
// Updates resume once space is freed.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	m := newModel(r, "farm.example.")
	dir := n.home(1)
	store := filepath.Join(dir, "store")
	if err := os.Mkdir(store, 0o755); err != nil {
		t.Fatal(err)
	}
	within := mounted(t, fmt.Sprintf("mount -t tmpfs -o size=4m none %s", store))
	s := n.geodns(1, setup{zones: map[string]string{"farm.example": m.text(1)}, more: takesUpdates, within: within})
	for range 10 {
		sent(t, s, update(m.zone, m.change()))
	}
	before := has(t, s, m.zone, m.content())
	// Access the files through the server's mount namespace.
	filler := fmt.Sprintf("/proc/%d/root%s/filler", s.Pid(), store)
	harness.Fill(t, filler)

	refused := 0
	for i := range 3000 {
		rr := m.record(fmt.Sprintf("full%d 300 TXT \"%0200d\"", i, i))
		rcode, err := send(s.at(), "tcp", update(m.zone, []step{{add, rr}}))
		if err != nil {
			t.Fatalf("update %d: %v\n%s", i, err, s.log())
		}
		if rcode == dns.RcodeSuccess {
			m.do(step{add, rr})
			continue
		}
		if rcode != dns.RcodeServerFailure {
			t.Errorf("an update on the full disk got %s, want SERVFAIL", dns.RcodeToString[rcode])
		}
		if refused++; refused == 20 {
			break
		}
	}
	if refused < 20 {
		t.Fatalf("only %d updates were refused", refused)
	}
	after := has(t, s, m.zone, m.content())
	if after != nil && before != nil && after.serial < before.serial {
		t.Errorf("the serial went back from %d to %d", before.serial, after.serial)
	}
	s.AwaitLog("no space left on device")
	const refusing = "the last update or command was refused"
	if status := s.control("status"); !strings.Contains(status, refusing) {
		t.Errorf("the status does not say what is wrong:\n%s", status)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		sent(t, s, update(m.zone, m.change()))
	}
	sent(t, s, update(m.zone, []step{{add, m.record(`room 300 TXT "again"`)}}))
	m.do(step{add, m.record(`room 300 TXT "again"`)})
	if status := s.control("status"); strings.Contains(status, refusing) {
		t.Errorf("the status still reports the failure:\n%s", status)
	}
	last := has(t, s, m.zone, m.content())
	if before != nil && last != nil {
		if incremental, err := before.replay(s.at(), m.zone); err != nil || !incremental {
			t.Errorf("the IXFR across the time of the full disk gave incremental=%t, %v; want an incremental transfer", incremental, err)
		}
		if d := differences(last.records, before.records); d != "" {
			t.Errorf("the zone built from the IXFR differs from the served one:\n%s", d)
		}
	}
}

// mounted returns a command prefix that creates a mount namespace and runs mount in it first. It
// skips the test if that is not permitted.
func mounted(t *testing.T, mount string) []string {
	t.Helper()
	within := []string{"unshare", "--mount"}
	if os.Geteuid() != 0 {
		within = append(within, "--map-root-user")
	}
	within = append(within, "sh", "-c", mount+" && exec \"$@\"", "sh")
	if out, err := try(t, "", "", within[0], append(within[1:], "true")...); err != nil {
		if _, err := try(t, "", "", "unshare", "--mount", "--map-root-user", "true"); err == nil {
			t.Fatalf("this machine has mount namespaces, but not for this test: %s", out)
		}
		t.Skipf("there are no mount namespaces here: %v: %s", err, out)
	}
	return within
}

// With a read-only store, zones are served, updates are refused, and the readiness check gives the
// reason. An acknowledged update would be lost on restart.
func TestReadOnlyStore(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	m := newModel(r, "farm.example.")
	store := filepath.Join(n.home(1), "store")
	if err := os.Mkdir(store, 0o755); err != nil {
		t.Fatal(err)
	}
	within := mounted(t, fmt.Sprintf("mount --bind %[1]s %[1]s && mount -o remount,bind,ro %[1]s", store))
	plain := setup{zones: map[string]string{"farm.example": m.text(1)}, more: takesUpdates}
	s := n.geodns(1, plain)
	for range 5 {
		sent(t, s, update(m.zone, m.change()))
	}
	has(t, s, m.zone, m.content())
	s.stop()

	readOnly := plain
	readOnly.within = within
	s = n.geodns(1, readOnly)
	has(t, s, m.zone, m.content())
	if rcode, err := send(s.at(), "tcp", update(m.zone, m.change())); err != nil || rcode != dns.RcodeServerFailure {
		t.Errorf("an update with a read-only store got %s (%v), want SERVFAIL", dns.RcodeToString[rcode], err)
	}
	ready, err := http.Get("http://" + s.addr() + ":8053/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer ready.Body.Close()
	text, err := io.ReadAll(ready.Body)
	if err != nil || ready.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), "is read-only") {
		t.Errorf("/readyz returned %s, %q (%v); want 503 and the read-only store as the reason", ready.Status, text, err)
	}
	s.stop()
}

// A secondary transfers a zone again if its stored copy is corrupt.
func TestDamagedCopy(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	const zone = "cluster.example."
	main := n.geodns(1, setup{zones: map[string]string{"cluster.example": cluster}, notify: []int{2}})
	second := n.geodns(2, setup{secondary: map[string][]int{"cluster.example": {1}}})
	main.control("drain", "lon", "--for", "1h", "--force")
	serial := serialOf(main.at(), zone)
	reaches(t, second, zone, serial)
	second.stop()
	store := filepath.Join(n.home(2), "store", "geodns.db")
	if err := os.Truncate(store, 8192); err != nil {
		t.Fatal(err)
	}
	second.boot()
	reaches(t, second, zone, serial)
	second.AwaitLog("store corruption detected")
	if aside, err := filepath.Glob(store + ".corrupt-*"); len(aside) != 1 {
		t.Errorf("the copies of the damaged store are %v (%v), want one:\n%s", aside, err, second.log())
	}
}

// Regression: a damaged store that could not be rebuilt on a full disk stayed closed until a restart.
func TestDamagedStoreOnFullDisk(t *testing.T) {
	t.Parallel()
	n, m := newNetwork(t), newModel(suite.Rand(t, 0), "farm.example.")
	store := filepath.Join(n.home(1), "store")
	config := setup{zones: map[string]string{"farm.example": m.text(1)}, more: takesUpdates}
	s := n.geodns(1, config)
	sent(t, s, update(m.zone, m.change()))
	s.stop()
	// Copy the store to a small disk, overwrite its two header pages, and fill the disk.
	config.within = mounted(t, fmt.Sprintf("(cd %[1]s && mount -t tmpfs -o size=4m none %[1]s && cp * %[1]s && cd %[1]s && "+
		"dd if=/dev/zero of=$(ls *.db) bs=%d count=2 conv=notrunc && ! cp /dev/zero filler)", store, os.Getpagesize()))
	s = n.geodns(1, config)
	has(t, s, m.zone, m.content())
	if rcode, err := send(s.at(), "tcp", update(m.zone, []step{{add, m.record("full 300 TXT x")}})); err != nil || rcode != dns.RcodeServerFailure {
		t.Errorf("an update on the full disk got %s, %v", dns.RcodeToString[rcode], err)
	}
	small := fmt.Sprintf("/proc/%d/root%s", s.Pid(), store)
	if err := os.Remove(small + "/filler"); err != nil {
		t.Fatal(err)
	}
	sent(t, s, update(m.zone, []step{{add, m.record("later 300 TXT x")}}))
	m.do(step{add, m.record("later 300 TXT x")})
	harness.MustRun(t, "sh", "-c", fmt.Sprintf("cp %[1]s/*.db %[1]s/*.serials %[1]s/*.corrupt-* %s", small, store))
	s.stop()
	config.within = nil
	s = n.geodns(1, config)
	if has(t, s, m.zone, m.content()); strings.Count(s.log(), "store-corrupted") > 1 {
		t.Errorf("the rebuilt store is damaged:\n%s", s.log())
	}
}
