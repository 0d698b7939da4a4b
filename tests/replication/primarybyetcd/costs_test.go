package primarybyetcd

import (
	"crypto/tls"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"geodns/tests/harness/suite"
)

// BenchmarkIdleMemory reports the memory of the largest member after a quiet minute, with its etcd process.
func BenchmarkIdleMemory(b *testing.B) {
	for _, setup := range []string{"baseline", "plain", "built-in"} {
		b.Run(setup, func(b *testing.B) {
			c := benchCluster(b, setup, 0)
			time.Sleep(suite.Duration(b, time.Minute)) // the idle time is what is measured
			var most float64
			for _, s := range c.servers {
				most = max(most, s.memory())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(most, "MiB")
		})
	}
}

var memoryLine = regexp.MustCompile(`(?m)^Rss(Anon|File):\s+(\d+) kB`)

// memory returns the resident MiB of a server and its etcd. Both share the pages of one program, which therefore count
// with at most its size.
func (m *machine) memory() float64 {
	mib := map[string]float64{}
	for _, pid := range append(childrenOf(m.Group), m.Group) {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		m.c.must(err)
		for _, line := range memoryLine.FindAllStringSubmatch(string(status), -1) {
			kib, _ := strconv.Atoi(line[2])
			mib[line[1]] += float64(kib) / 1024
		}
	}
	return mib["Anon"] + min(mib["File"], sizeOf(m.Binary))
}

// BenchmarkEtcdDisk writes to the built-in etcd 100,000 times, and reports the largest directory in each fifth.
func BenchmarkEtcdDisk(b *testing.B) {
	c := benchCluster(b, "built-in", 0)
	client := c.servers[0].etcdClient()
	const fifths = 5
	each := suite.Size(b, 100_000) / fifths
	b.ReportMetric(0, "ns/op")
	for fifth := 1; fifth <= fifths; fifth++ {
		var written atomic.Int64
		var writers sync.WaitGroup
		for range 16 {
			writers.Go(func() {
				for written.Add(1) <= int64(each) {
					if _, err := client.Put(b.Context(), "/benchmark", strings.Repeat("x", 300)); err != nil { // a record's size
						b.Error(err)
						return
					}
				}
			})
		}
		var most float64
		for ; written.Load() < int64(each) && !b.Failed(); time.Sleep(time.Second / 2) { // the pace of the samples
			for _, s := range c.servers {
				most = max(most, sizeOf(s.Path(builtInDir)))
			}
		}
		writers.Wait()
		b.ReportMetric(most, fmt.Sprintf("MiB-at-%d", fifth*each))
	}
	c.awaitProtected()
}

// etcdClient connects to the member's built-in etcd with that member's own certificate.
func (m *machine) etcdClient() *clientv3.Client {
	dirs, _ := filepath.Glob(m.Path(builtInDir + "/data-*"))
	if len(dirs) != 1 {
		m.c.Fatalf("%s has the data directories %q, want one", m, dirs)
	}
	pair, err := tls.LoadX509KeyPair(dirs[0]+"/cert.pem", dirs[0]+"/key.pem")
	m.c.must(err)
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"https://" + m.Addr + ":7948"}, Logger: zap.NewNop(),
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true},
	})
	m.c.must(err)
	m.c.Cleanup(func() { _ = client.Close() })
	return client
}

// sizeOf returns the MiB in a file or directory. A file may vanish meanwhile.
func sizeOf(dir string) (mib float64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if info, err := os.Stat(path); err == nil {
			mib += float64(info.Size()) / (1 << 20)
		}
		return nil
	})
	return mib
}
