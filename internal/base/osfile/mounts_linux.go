package osfile

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// DeletedMounts returns the mount points whose source has been deleted or replaced. A bind mount keeps
// the old file or directory until it is mounted again. Without /proc, the list is empty.
func DeletedMounts() []string {
	table, _ := os.ReadFile("/proc/self/mountinfo")
	return deletedMounts(string(table), hasNoLinks)
}

// deletedMounts requires two signs, because each can mislead. Some FUSE file systems report no links for any
// file. A mount that the table marks as deleted may be covered by a newer mount.
func deletedMounts(table string, hasNoLinks func(path string) bool) (points []string) {
	const sourceField, pointField = 3, 4 // proc_pid_mountinfo(5)
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(table) {
		fields := strings.Split(line, " ")
		if len(fields) <= pointField || !strings.HasSuffix(fields[sourceField], "//deleted") {
			continue
		}
		point := unescape.Replace(fields[pointField])
		if hasNoLinks(point) && !slices.Contains(points, point) {
			points = append(points, point)
		}
	}
	return points
}

func hasNoLinks(path string) bool {
	var st unix.Stat_t
	return unix.Stat(path, &st) == nil && st.Nlink == 0
}
