package lab

import (
	"fmt"
	"net/netip"
	"testing"
)

const (
	steeringPage = "docs/steering.md"
	mapsPage     = "docs/maps.md"
	aliasPage    = "docs/alias.md"
)

// These exceptions lie in the nature of a recipe, and the manual states them there.
var (
	// oneAddress ends with the verdict and the TTL: the next phase has no exception.
	oneAddress = exception{phase: "just killed", why: "the cached answer has no other host to try"}
	// oneSite is oneAddress for an answer with several hosts of one site.
	oneSite = exception{phase: "just killed site", why: "the cached answer has no other site to try"}
	// tcpCheck lasts as long as the fault.
	tcpCheck = exception{phase: "slow", why: "a TCP check passes while a host accepts connections"}

	uncheckedCNAME = []exception{
		{phase: "just killed site", client: "/london", why: "a CNAME has one host"},
		{phase: "kill site", client: "/london", why: "without a check, a dead host stays the answer"},
		{phase: "slow site", client: "/london", why: "without a check, a slow host stays the answer"},
	}
)

// office is the network that the sample and the recipe pin to Amsterdam.
var office = place{"office", netip.MustParsePrefix("198.51.100.0/24"), newYork.location}

// Steering must do better in these phases. With plain DNS, curl gets past a dead host but not past
// a slow one, and a plain CNAME has only one host.
var (
	slowPhases = []string{"slow"}
	cdnPhases  = []string{"kill site", "slow site", "drain site"}
)

func cdnForEachSite(title string, zone source) website {
	w := website{title: title, zones: []source{zone}, name: "static", places: []place{london, tokyo}, exceptions: uncheckedCNAME}
	for i, region := range []string{"europe", "america", "asia"} {
		w.hosts = append(w.hosts, region+".cdn.example.")
		w.outside = append(w.outside, fmt.Sprintf("%s.cdn.example. A 198.19.%d.10", region, i))
	}
	// The default host belongs to no site, so it cannot be drained. It shares a machine with Asia.
	w.outside = append(w.outside, "world.cdn.example. A 198.19.2.10")
	return w
}

func webSamples() []website {
	of := func(origins ...string) (zones []source) {
		for _, origin := range origins {
			zones = append(zones, sample(origin+".example"))
		}
		return zones
	}
	edges := []string{"edge-a", "edge-b"}
	return []website{
		activeSample,
		{title: "autosurf", zones: of("autosurf"), name: "www", better: slowPhases},
		{title: "cluster", zones: of("cluster"), name: "ftp", hosts: []string{"www"}, better: slowPhases, exceptions: []exception{oneSite}},
		{title: "eu", zones: of("eu"), name: "app", places: []place{berlin, newYork}, better: slowPhases, exceptions: []exception{oneSite}},
		{title: "farm", zones: of("farm"), name: "www", places: []place{london, newYork}, better: slowPhases, exceptions: []exception{oneSite}},
		{title: "files", zones: of("files", "world"), name: "get", better: slowPhases, exceptions: []exception{oneAddress}},
		{title: "offices", zones: of("offices"), name: "wiki", places: []place{office, newYork}, better: slowPhases, exceptions: []exception{oneSite}},
		{title: "proxy", zones: of("proxy"), name: "proxy", places: []place{london, beijing}, exceptions: []exception{oneSite, tcpCheck}},
		{title: "twocdns shop", zones: of("twocdns"), name: "shop", hosts: edges, better: cdnPhases},
		{title: "twocdns video", zones: of("twocdns"), name: "video", hosts: edges, better: cdnPhases},
		{title: "world www", zones: of("world"), name: "www", places: []place{london, tokyo}, better: slowPhases, exceptions: []exception{oneSite}},
		cdnForEachSite("world static", sample("world.example")),
		{title: "world pool", zones: of("world"), name: "pool", better: slowPhases},
		{title: "world shop", zones: of("world"), name: "shop", better: slowPhases, exceptions: []exception{oneAddress}},
	}
}

func webRecipes() []website {
	one := func(s source) []source { return []source{s} }
	twoCDNs := recipe(mapsPage, "Use two CDNs")
	cdns := []string{"shop.cdn-a.example.", "shop.cdn-b.example."}
	cdnRecords := []string{cdns[0] + " A 192.0.2.10", cdns[1] + " A 198.51.100.10"}
	return []website{
		deadNodes, nearestSite, canary, stickyClient, euOnly,
		{
			title: "standby site", zones: one(recipe(steeringPage, "Fail over to a backup site")), name: "app",
			better: slowPhases, exceptions: []exception{oneSite},
		},
		{
			title: "pinned offices", name: "www",
			zones:  one(recipe(mapsPage, "Pin offices to a site")),
			places: []place{office, london},
			better: slowPhases, exceptions: []exception{oneSite},
		},
		{title: "two CDNs", zones: one(twoCDNs), outside: cdnRecords, name: "shop", hosts: cdns, better: cdnPhases},
		{
			// The first host fails, and here that is not the host of the plain CNAME.
			title: "second CDN", zones: one(twoCDNs), outside: cdnRecords, name: "shop", hosts: []string{cdns[1], cdns[0]},
			exceptions: []exception{oneAddress},
		},
		{
			title: "standby CDN", zones: one(twoCDNs.amended(mapsPage, "Use two CDNs", 1)), outside: cdnRecords, name: "shop", hosts: cdns,
			better: cdnPhases,
		},
		cdnForEachSite("CNAME for each site", recipe(mapsPage, "One CNAME for each site").with(
			`lon._site TXT "v=site1; at=51.51,-0.13"`,
			`nyc._site TXT "v=site1; at=40.71,-74.01"`,
			`tyo._site TXT "v=site1; at=35.68,139.69"`)),
		{
			title: "cloud standby", zones: one(recipe(aliasPage, "Own machines with a cloud backup")),
			outside: []string{"lb-7.cloud.example. A 203.0.113.7"}, name: "@", hosts: []string{"own", "lb-7.cloud.example."},
			better: slowPhases, exceptions: []exception{oneSite},
		},
		{
			title: "Kubernetes", name: "app", hosts: []string{"app.eu.k8s", "app.us.k8s"}, places: []place{london, newYork},
			zones:  one(recipe(aliasPage, "One name across Kubernetes clusters").with("app.eu.k8s A 192.0.2.10", "app.us.k8s A 198.51.100.10")),
			better: slowPhases, exceptions: []exception{oneSite},
		},
		{
			title: "Consul", zones: one(recipe(aliasPage, "A service from Consul")), name: "api", unsteered: true,
			outside: []string{"api.service.consul. A 192.0.2.10"}, hosts: []string{"api.service.consul."},
		},
		{
			title: "README", zones: one(readmeZone()), name: "www", places: []place{london, newYork},
			better: slowPhases, exceptions: []exception{oneSite},
		},
	}
}

// Other scenarios build on these websites.
var (
	activeSample = website{title: "active", zones: []source{sample("active.example")}, name: "www", better: slowPhases}

	deadNodes = website{
		title: "dead nodes", zones: []source{recipe(steeringPage, "Leave out dead nodes")}, name: "pool",
		better: slowPhases,
	}
	nearestSite = website{
		title: "nearest site", zones: []source{recipe(steeringPage, "Send clients to the nearest site")}, name: "near",
		places: []place{tokyo, sydney}, better: slowPhases, exceptions: []exception{oneSite},
	}
	canary = website{
		title: "canary", zones: []source{recipe(steeringPage, "Give a canary 5 % of the answers")}, name: "new",
		better: slowPhases, exceptions: []exception{oneAddress},
	}
	stickyClient = website{
		title: "sticky client", zones: []source{recipe(steeringPage, "Keep a client on one node")}, name: "cart",
		better: slowPhases, exceptions: []exception{oneAddress},
	}
	euOnly = website{
		title: "EU only", zones: []source{recipe(mapsPage, "Keep EU clients in the EU")}, name: "app",
		places: []place{berlin, newYork}, better: slowPhases, exceptions: []exception{oneSite},
	}
)

func TestWebFaults(t *testing.T) {
	t.Parallel()
	for _, w := range append(webSamples(), webRecipes()...) {
		compare(t, w.faults())
	}
}

func TestWebShares(t *testing.T) {
	t.Parallel()
	for _, w := range append(webSamples(), webRecipes()...) {
		if !w.unsteered {
			compare(t, w.shares())
		}
	}
}
