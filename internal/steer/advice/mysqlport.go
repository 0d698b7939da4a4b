package advice

import (
	"fmt"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer"
)

const mysqlPort = 3306

// adviseMySQLPort warns about checks that only connect to MariaDB or MySQL. These count each such connection as
// an error, and block a host after max_connect_errors of them.
func (b *policy) adviseMySQLPort() {
	b.EachTarget(func(local uint32) {
		k := &b.draft.Checks[b.draft.Targets[local].Check]
		if k.Type != steertxt.CheckTCP || k.Port != mysqlPort || !b.firstTime("mysql "+k.Name+"."+k.Zone) {
			return
		}
		const format = "check %s only connects to port 3306, so MariaDB and MySQL can block this server's address; " +
			"the check then passes whatever the database does"
		b.Warn(steer.RuleMySQLPort, "check", k.Name, fmt.Sprintf(format, k.Name), "use type=mysql, which logs in")
	})
}
