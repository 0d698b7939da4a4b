package osfile

import (
	"slices"
	"testing"
)

func TestDeletedMounts(t *testing.T) {
	const table = `80 1 254:0 / / rw - ext4 /dev/vda rw
81 80 254:0 /srv/a.zone//deleted /zones/my\040a.zone rw - ext4 /dev/vda rw
82 80 254:0 /srv/deleted /zones/always-without-links rw - fuse.sshfs host: rw
83 80 254:0 /srv/b.zone//deleted /zones/covered rw - ext4 /dev/vda rw
84 83 254:0 /srv/b.zone /zones/covered rw - ext4 /dev/vda rw
85 80 254:0 /pods/1/volumes/config/..2026_01_01/geodns.yaml//deleted /etc/geodns.yaml ro - ext4 /dev/vda rw
86 85 254:0 /pods/1/volumes/config/..2026_01_02/geodns.yaml//deleted /etc/geodns.yaml ro - ext4 /dev/vda rw
87 80 254:0 /cut//deleted`
	got := deletedMounts(table, func(path string) bool { return path != "/zones/covered" })
	if want := []string{"/zones/my a.zone", "/etc/geodns.yaml"}; !slices.Equal(got, want) {
		t.Errorf("deletedMounts = %q, want %q", got, want)
	}
}
