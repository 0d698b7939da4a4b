package harness

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// UseSmallDisk makes the server's next start copy one of its directories to a disk that only the server sees.
// fill leaves 768 KiB of that disk free, so that writes still succeed.
func (m *Machine) UseSmallDisk(dir string) (fill func() (free func())) {
	const script = `(cd "$0"; mount -t tmpfs -o size=32m,mode=700 none "$0"; cp -a . "$0"); exec "$@"`
	const room = 768 << 10
	m.Launcher = []string{"unshare", "--mount", "sh", "-ec", script, m.Path(dir)}
	return func() func() {
		path := fmt.Sprintf("/proc/%d/root%s", m.Pid(), m.Path(dir))
		var disk unix.Statfs_t
		m.must(unix.Statfs(path, &disk))
		m.must(os.WriteFile(path+"/.filler", make([]byte, disk.Bavail*uint64(disk.Bsize)-room), 0o600))
		return func() { m.must(os.Remove(path + "/.filler")) }
	}
}
