package pager

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// limitedNginx admits one request a second from each client at each node. The application behind it redirects, and
// files break it at one node.
const limitedNginx = `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; limit_req_zone $server_addr$remote_addr zone=z:1m rate=1r/s; limit_req_status 429;
	server { listen %[1]s:80; listen %[2]s:80; limit_req zone=z burst=5 nodelay;
		location / { proxy_set_header Node $server_addr; proxy_pass http://%[1]s:81; } }
	server { listen %[1]s:81; absolute_redirect off;
		location = / { if (-f %[3]s/first-page-fails-$http_node) { return 500; } return 302 /en/; }
		location / { if (-f %[3]s/refuses-everybody-$http_node) { return 429; } return 200; } } }`

func TestFailoverWithRateLimitAndRedirect(t *testing.T) {
	suite.Timings.Only(t) // a server that stalls takes the limit for an outage
	needs.Programs(t, "nginx")
	for _, fault := range []string{"first-page-fails", "refuses-everybody"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			f := harness.NewFleet(t, target, "example.org")
			names := []string{"www", "a", "b", "c", "d", "e", "f", "g"}
			for _, name := range names[1:] {
				f.Clone.Append(f.ZoneFile, name+" 30 A "+f.Web[0], name+" 30 A "+f.Web[1], name+`._steer TXT "v=steer2; policy=all; check=web"`)
			}
			web := harness.NewMachine(t, "web", target.Binary)
			web.Write("nginx.conf", fmt.Sprintf(limitedNginx, f.Web[0], f.Web[1], web.Dir))
			web.LaunchProgram("nginx", "-p", web.Dir, "-e", "error.log", "-c", "nginx.conf")
			harness.Await(t, "nginx has started", func() bool { return fetchBody("http://"+f.Web[0]) != nil })
			f.Start()
			time.Sleep(80 * time.Second) // the probes return to the first page after a minute
			for _, m := range f.Members {
				if line := regexp.MustCompile(`node-health-changed.*"to":"down".*`).FindString(m.Log()); line != "" {
					t.Fatalf("%s has logged %s, want both nodes to stay up", m, line)
				}
			}
			web.Write(fault+"-"+f.Web[0], "")
			began := time.Now()
			for _, name := range names {
				f.AwaitAnswer(name, f.Web[1])
			}
			t.Logf("the node left all answers after %v", time.Since(began))
		})
	}
}
