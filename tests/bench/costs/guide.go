//go:build linux

package main

// This file measures what the guide's fleet costs on rented machines: traffic, writes to the disk, and probes.

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pullEvery is the period of geodns-pull.timer, and the length of a turn.
const pullEvery = time.Minute

// In these scripts, $N tells the two builds' fleets apart, and $I is a member's number. The members reach each other
// over 10.$N.1.0/24, and the nodes over 10.$N.2.0/24, so that probes do not count as the fleet's traffic.
const (
	createRepository = `
for net in 1 2; do ip link add br$N-$net up type bridge; done
for node in 10 11; do ip address add 10.$N.2.$node/24 dev br$N-2; done
git init -qb main --bare dns.git
git clone -q dns.git clone
cd clone
"$GEODNS" init example.org 10.$N.2.10 10.$N.2.11 --dnssec --git \
	--server ns1=10.$N.1.1@lon --server ns2=10.$N.1.2@nyc --server ns3=10.$N.1.3@fra
printf 'store: state/geodns.db\ncontrol: control\ndnssec: {resolver: off}\n' >> geodns.yaml
printf '/state\n/control*\n/log\n' >> .gitignore
git add .
git -c user.name=costs -c user.email=costs@example.org commit -qm start
git push -q origin HEAD:main`

	// installMember stands for geodns join, which needs systemd. $HOLDER is a process in the member's network namespace.
	// Each member has a block device of its own. The kernel's count for a process omits the journal, and overstates small writes.
	installMember = `
inside="nsenter --net --target $HOLDER"
$inside ip link set lo up
for net in 1 2; do
	ip link add ns$N-$net-$I up master br$N-$net type veth peer name eth$net netns $HOLDER
	$inside ip address add 10.$N.$net.$I/24 dev eth$net
	$inside ip link set eth$net up
done
truncate --size 1G ns$I.img
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 ns$I.img
mkdir ns$I
mount -o loop ns$I.img ns$I
rmdir ns$I/lost+found
git clone -q dns.git ns$I
cp clone/fleet.key ns$I
mkdir ns$I/state
touch ns$I/.git/geodns-joined`
)

var fleetsStarted atomic.Int32

// guideFleet has three members with the built-in etcd, one signed zone, and two probed nodes.
type guideFleet struct {
	*side
	number   int32
	disk     string // a directory that is not in memory
	members  [3]*server
	requests atomic.Int64 // that the nodes have received
}

// usage is what a member has sent to the other members and written to its disk, in bytes, and the memory that it has now.
type usage struct {
	sent, written int64
	memory        float64 // in MiB, with its etcd
}

func idleGuideFleet(s *side) (turn, error) {
	disk, err := s.makeDiskDir()
	if err != nil {
		return nil, err
	}
	f := &guideFleet{side: s, number: fleetsStarted.Add(1), disk: disk}
	if err := f.runScript(createRepository); err != nil {
		return nil, err
	}
	for _, node := range []int{10, 11} {
		s.startNode(fmt.Sprintf("10.%d.2.%d", f.number, node), 80, func(conn net.Conn) {
			answerHTTP(conn)
			f.requests.Add(1)
		})
	}
	for i := range f.members {
		if f.members[i], err = f.startMember(i + 1); err != nil {
			return nil, err
		}
	}
	s.sleep(fleetSettles)
	return f.measureMinute, f.awaitProtection()
}

func (f *guideFleet) runScript(script string, variables ...string) error {
	cmd := exec.CommandContext(f.ctx, "sh", "-ec", script)
	cmd.Dir = f.disk
	cmd.Env = append(os.Environ(), fmt.Sprint("N=", f.number), "GEODNS="+f.binary)
	cmd.Env = append(cmd.Env, variables...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot set up the fleet: %w\n%s", err, out)
	}
	return nil
}

func (f *guideFleet) startMember(number int) (*server, error) {
	holder := exec.Command("sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	f.atEnd(func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	})
	pid := fmt.Sprint(holder.Process.Pid)
	if err := f.runScript(installMember, fmt.Sprint("I=", number), "HOLDER="+pid); err != nil {
		return nil, err
	}
	m := &server{side: f.side, home: filepath.Join(f.disk, fmt.Sprint("ns", number))}
	m.launcher = []string{"nsenter", "--net", "--target", pid}
	f.atEnd(func() { _ = unix.Unmount(m.home, unix.MNT_DETACH) })
	f.atEnd(m.stop)
	return m, m.launch()
}

func (f *guideFleet) awaitProtection() error {
	for _, m := range f.members {
		if err := m.await("a fleet that is ready for a takeover", m.isProtected); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) isProtected() bool {
	var status struct {
		Role struct{ Takeover struct{ Protected bool } }
	}
	body, err := s.command(http.MethodGet, "/v1/status")
	return err == nil && json.Unmarshal(body, &status) == nil && status.Role.Takeover.Protected
}

// measureMinute returns the most MB that a member sends and writes, and an average member's thousands of requests, all per day.
// The last figure is the most memory that a member has.
func (f *guideFleet) measureMinute() ([]float64, error) {
	began := time.Now()
	f.requests.Store(0)
	before, err := f.readUsage()
	if err != nil {
		return nil, err
	}
	for _, m := range f.members { // as the timer does
		if out, err := m.prepareCommand("pull").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("geodns pull: %w\n%s", err, out)
		}
	}
	f.sleep(time.Until(began.Add(pullEvery)))
	after, err := f.readUsage()
	if err != nil {
		return nil, err
	}
	var most usage
	for i := range f.members {
		most.sent = max(most.sent, after[i].sent-before[i].sent)
		most.written = max(most.written, after[i].written-before[i].written)
		most.memory = max(most.memory, after[i].memory)
	}
	days := time.Since(began).Hours() / 24
	requests := float64(f.requests.Load()) / float64(len(f.members))
	costs := []float64{float64(most.sent) / 1e6 / days, float64(most.written) / 1e6 / days, requests / 1e3 / days, most.memory}
	return costs, f.awaitProtection() // a broken fleet may be quieter
}

func (f *guideFleet) readUsage() ([]usage, error) {
	var all []usage
	for _, m := range f.members {
		sent, sentErr := readSent(m.pid)
		written, writtenErr := readWritten(m.home)
		memory, memoryErr := readAnonymousMemory(m.pid)
		if err := errors.Join(sentErr, writtenErr, memoryErr); err != nil {
			return nil, m.failed(err)
		}
		all = append(all, usage{sent, written, memory})
	}
	return all, nil
}

// readSent returns the IP bytes that a member has sent to the other members.
func readSent(pid int) (int64, error) {
	const sentBytes, sentPackets, ethernetHeader = 8, 9, 14
	columns, err := readNumbers(fmt.Sprintf("/proc/%d/net/dev", pid), "eth1:", sentPackets+1)
	return columns[sentBytes] - ethernetHeader*columns[sentPackets], err
}

// readWritten returns the bytes that were written to the block device of a directory.
func readWritten(dir string) (int64, error) {
	const sectorsWritten, sectorSize = 6, 512
	// Otherwise the writes of the set-up would count for the first turn.
	if out, err := exec.Command("sync", "--file-system", dir).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("sync: %w\n%s", err, out)
	}
	var file unix.Stat_t
	if err := unix.Stat(dir, &file); err != nil {
		return 0, err
	}
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(file.Dev), unix.Minor(file.Dev))
	columns, err := readNumbers(path, "", sectorsWritten+1)
	return columns[sectorsWritten] * sectorSize, err
}

// readNumbers returns the n numbers that follow a label in a file. The result has that length even after an error.
func readNumbers(path, label string, n int) ([]int64, error) {
	numbers := make([]int64, n)
	text, err := os.ReadFile(path)
	if err != nil {
		return numbers, err
	}
	_, after, _ := strings.Cut(string(text), label)
	rest := strings.NewReader(after)
	for i := range numbers {
		if _, err := fmt.Fscan(rest, &numbers[i]); err != nil {
			return numbers, fmt.Errorf("cannot read %q in %s: %w", label, path, err)
		}
	}
	return numbers, nil
}
