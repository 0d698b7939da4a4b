// Package demo owns the demo cluster: its zone, name servers, web and mail nodes, sample traffic and printed walkthrough.
//
// The demo runs normal name servers, which detect stopped nodes only by probing them. All traffic
// stays on loopback, and every run starts from a clean state, even after a crash.
package demo

import (
	"embed"
	"fmt"
	"net/netip"
	"strings"
	"text/template"
)

const apex = "demo.example."

//go:embed *.tmpl
var templates embed.FS

// node is a demo web server. Its address does not appear in any sample zone.
type node struct {
	Name, Site, City string
	Addr             netip.Addr
	Mail             bool // it is also its site's mail server
}

func (n node) hostName() string { return n.Name + "." + strings.TrimSuffix(apex, ".") }
func (n node) greeting() string { return "Hello from " + n.Name + " in " + n.City }

// countPolicies returns how many policies of zone.tmpl use the node. It is a separate probe target for each.
func (n node) countPolicies() int {
	if n.Mail {
		return 3
	}
	return 2
}

func nodes() (all []node) {
	for i, site := range [][2]string{{"lon", "London"}, {"nyc", "New York"}, {"tyo", "Tokyo"}} {
		for n := byte(1); n <= 2; n++ {
			addr := netip.AddrFrom4([4]byte{127, 0, byte(201 + i), n})
			all = append(all, node{Name: fmt.Sprint(site[0], n), Site: site[0], City: site[1], Addr: addr, Mail: n == 1})
		}
	}
	return all
}

// nodesOf looks up nodes by name, address, site or city.
func nodesOf(name string) (found []node, err error) {
	for _, n := range nodes() {
		if name == n.Name || name == n.Site || name == n.Addr.String() || strings.EqualFold(name, n.City) {
			found = append(found, n)
		}
	}
	if found == nil {
		err = fmt.Errorf("unknown node or site %q; "+
			"the sites are lon, nyc and tyo, and the nodes are lon1, lon2, nyc1, nyc2, tyo1 and tyo2", name)
	}
	return found, err
}

// render executes an embedded template, and panics on error.
func render(name string, data any) string {
	var text strings.Builder
	if err := template.Must(template.ParseFS(templates, name+".tmpl")).Execute(&text, data); err != nil {
		panic(err)
	}
	return text.String()
}
