package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// A subreaper inherits orphans as process 1 does.
func TestMain(m *testing.M) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		panic(err)
	}
	startReaping()
	os.Exit(m.Run())
}

func awaitNoChildren(t *testing.T) {
	t.Helper()
	harness.Await(t, "all children to be reaped", func() bool {
		return errors.Is(unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil), unix.ECHILD)
	})
}

func wantExitCode(t *testing.T, err error, want int) {
	t.Helper()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != want {
		t.Errorf("got %v, want exit status %d", err, want)
	}
}

func TestCommandsKeepTheirExitCodes(t *testing.T) {
	rounds := suite.Count(t, 5, 200)
	var wg sync.WaitGroup
	for code := 1; code <= 4; code++ {
		wg.Go(func() {
			for range rounds {
				wantExitCode(t, Run(exec.Command("sh", "-c", fmt.Sprint("true & true & exit ", code))), code)
			}
		})
	}
	wg.Wait()
	awaitNoChildren(t)
}

func TestOrphanBehindACommandsZombie(t *testing.T) {
	late := exec.Command("sh", "-c", "exit 3")
	if err := Start(late); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the command to exit", func() bool { return firstZombie() == late.Process.Pid })
	wantExitCode(t, Run(exec.Command("sh", "-c", "true & exit 4")), 4)
	wantExitCode(t, Wait(late), 3)
	awaitNoChildren(t)
}

func TestReapsAfterAFailedStart(t *testing.T) {
	if err := Run(exec.Command("/nonexistent")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want that the program does not exist", err)
	}
	wantExitCode(t, Run(exec.Command("sh", "-c", "true & exit 4")), 4)
	awaitNoChildren(t)
}
