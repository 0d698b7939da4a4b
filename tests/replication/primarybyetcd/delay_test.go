package primarybyetcd

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// Across continents, a fleet stays protected, and survives the loss of its primary. Only the measuring run has a
// machine that is idle enough.
func TestFarApart(t *testing.T) {
	suite.Timings.Only(t)
	t.Parallel()
	withEachEtcd(t, threeSites, func(t *testing.T, layout int) {
		c := newCluster(t, layout)
		c.delay(280 * time.Millisecond)
		c.begin()
		load := c.startClients()
		first, _ := c.awaitSettled(time.Now())
		const every = 200 * time.Millisecond
		for sample := range suite.Duration(t, 30*time.Second) / every {
			if role, err := c.protectedRole(); err != nil || role.Term != first.Term {
				t.Fatalf("after %v: got %+v, %v; want protection in term %d", sample*every, role, err, first.Term)
			}
			time.Sleep(every) // paces the samples
		}
		c.loseVoter(load, c.named(first.Primary))
	})
}

// delay adds a round-trip time between the sites. Packets take a detour through a TUN device, because some kernels lack netem.
func (c *cluster) delay(roundTrip time.Duration) {
	c.roundTrip = roundTrip
	name, table := fmt.Sprint("delay", c.fleet.Network), strconv.Itoa(1000+c.fleet.Network)
	device := c.openTUN(name)
	harness.MustRun(c, "ip", "link", "set", name, "up", "txqueuelen", "10000")
	harness.MustRun(c, "ip", "route", "add", "default", "dev", name, "table", table)
	for _, link := range []string{"all", name} {
		c.must(os.WriteFile("/proc/sys/net/ipv4/conf/"+link+"/rp_filter", []byte("0"), 0))
	}
	for _, m := range c.machines {
		harness.MustRun(c, "ip", "rule", "add", "iif", fmt.Sprintf("c%d%s", c.fleet.Network, m.Name), "table", table)
	}
	type packet struct {
		data []byte
		due  time.Time
	}
	line := make(chan packet, 10_000)
	var work sync.WaitGroup
	work.Go(func() {
		defer close(line)
		for {
			data := make([]byte, 1500)
			n, err := device.Read(data)
			if err != nil {
				return
			}
			line <- packet{data[:n], time.Now().Add(roundTrip / 2)}
		}
	})
	work.Go(func() {
		for p := range line {
			time.Sleep(time.Until(p.due)) // the packet is on its way
			_, _ = device.Write(p.data)
		}
	})
	c.Cleanup(func() {
		_ = device.Close()
		work.Wait()
	})
}

func (c *cluster) openTUN(name string) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		c.Fatalf("cannot open /dev/net/tun: %v; run the benchmark as root", err)
	}
	request, err := unix.NewIfreq(name)
	c.must(err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	c.must(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	return os.NewFile(uintptr(fd), name)
}
