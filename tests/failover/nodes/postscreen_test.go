package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"geodns/tests/harness/needs"
)

// postscreen pauses in its greeting for longer than the default timeout, and allowlists only
// clients that wait.
func TestPostscreen(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	c := newCluster(t)
	mx := c.smtp(c.addr(10))
	mx.kill()
	etc := mx.cmd.args[1]
	settings, err := os.ReadFile(filepath.Join(etc, "main.cf"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, etc, "main.cf", string(settings)+"postscreen_access_list =\npostscreen_greet_wait = 3s\n")
	write(t, etc, "master.cf", fmt.Sprintf("%s:%d inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd\n", mx.addr, c.port))
	mx.boot()
	c.zone(`
mx 30 A ADDR.10
mx._check TXT "v=check1; type=smtp; port=PORT; every=2s; rise=1"
mx._steer TXT "v=steer2; check=mx"
`)
	c.serve()
	c.finds("up", mx.addr)
}
