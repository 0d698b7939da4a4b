package harness

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		stalls := func() bool {
			time.Sleep(time.Minute)
			calls++
			return calls == 2
		}
		if !Within(time.Second, time.Millisecond, stalls) {
			t.Error("a stall during the first call failed the wait")
		}
		if Within(time.Second, time.Millisecond, func() bool { return false }) {
			t.Error("a condition that never holds passed")
		}
	})
}

func TestStalls(t *testing.T) {
	if os.Getenv("GEODNS_TEST_FROZEN") == "" { // freeze a child: a shell would take a stopped job's terminal
		cmd := exec.Command(os.Args[0], "-test.run=^TestStalls$")
		cmd.Env = append(os.Environ(), "GEODNS_TEST_FROZEN=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("the test failed in its child process: %v\n%s", err, out)
		}
		return
	}
	longest := Stalls(t)
	longest()
	const freeze = `kill -STOP $0; until grep -q '^State:.T' /proc/$0/status; do sleep 0.01; done; sleep 0.5; kill -CONT $0`
	if err := exec.Command("sh", "-c", freeze, strconv.Itoa(os.Getpid())).Run(); err != nil {
		t.Fatal(err)
	}
	if got := longest(); got < 100*time.Millisecond {
		t.Errorf("measured %v for a stall of half a second", got)
	}
}

func receive(c chan struct{}) { <-c }

func TestBlocked(t *testing.T) {
	if Blocked("receive") || Blocked("TestBlocked") {
		t.Error("a function that does not wait counts as blocked")
	}
	c := make(chan struct{})
	go receive(c)
	Await(t, "it is blocked", func() bool { return Blocked("receive") })
	close(c)
	Await(t, "it has returned", func() bool { return !Blocked("receive") })
}
