package nodes

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// envFleet is the environment variable that makes the test binary act as a site's nodes. Its value
// is the path of a fleet file. The nodes need a separate process, because on a busy machine the
// test process can stall for seconds while starting commands.
const envFleet = "GEODNS_TEST_FLEET"

// fleet describes web nodes and their agents. All sites read it from one file for each
// probe, so any number of nodes can change at the same moment.
type fleet struct {
	WebPort, AgentPort int
	// Failing nodes answer 500, Slow ones take 30 ms longer, and the agents of Draining ones report "drain".
	Failing, Slow, Draining []netip.Addr
}

// save replaces the fleet file and returns the time of the change.
func (x *trio) save() time.Time {
	x.t.Helper()
	text, err := json.Marshal(x.fleet)
	if err != nil {
		x.t.Fatal(err)
	}
	at := time.Now()
	if err := os.Rename(write(x.t, filepath.Dir(x.fleetFile), "next", string(text)), x.fleetFile); err != nil {
		x.t.Fatal(err)
	}
	return at
}

func readFleet(file string) (f fleet) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &f)
	}
	if err != nil {
		panic(err)
	}
	return f
}

// serveFleet answers probes at all addresses of the site until the process is killed.
func serveFleet(file string) error {
	ports := readFleet(file)
	address := func(a any) netip.Addr { return a.(*net.TCPAddr).AddrPort().Addr().Unmap() }
	agents, err := net.Listen("tcp", fmt.Sprint(":", ports.AgentPort))
	if err != nil {
		return err
	}
	go func() {
		for conn, err := agents.Accept(); err == nil; conn, err = agents.Accept() {
			word := "ready"
			if slices.Contains(readFleet(file).Draining, address(conn.LocalAddr())) {
				word = "drain"
			}
			_, _ = fmt.Fprintln(conn, word)
			_ = conn.Close()
		}
	}()
	return http.ListenAndServe(fmt.Sprint(":", ports.WebPort), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, node := readFleet(file), address(r.Context().Value(http.LocalAddrContextKey))
		if slices.Contains(f.Slow, node) {
			time.Sleep(30 * time.Millisecond) // a slow node
		}
		if slices.Contains(f.Failing, node) {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
}
