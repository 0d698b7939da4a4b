package daemon

import (
	"os"
	"path/filepath"
)

// slip makes a risky change that must be refused, also by a server that starts with the file in place.
func (x *stage) slip(z *actedZone, n int) {
	if x.reload(); z.served == nil || z.copied || z.file.broken || z.file.deleted {
		return
	}
	path := filepath.Join(x.dir, "zones", z.fileName())
	good, err := os.ReadFile(path)
	if err != nil {
		x.fail("%v", err)
		return
	}
	refuse := func(on bool) { x.refusing = on; x.configure(); x.reload() }
	refuse(true)
	const record = "slip 60 MX 10 nowhere"
	if x.sendUpdate(z.name, parsed(record, z.name)[0], true) {
		x.fail("%s accepts the update %q", z.name, record)
	}
	x.write(path, string(good)+record+"\n")
	x.reload()
	x.truths("a refused file")
	actNamed([...]string{"restart", "upgrade", "reload"}[n%3]).do(x, z, 0)
	x.truths("a restart with a refused file")
	x.write(path, string(good))
	x.reload()
	refuse(false)
}
