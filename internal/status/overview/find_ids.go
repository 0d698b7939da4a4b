package overview

import (
	"slices"

	"geodns/internal/base/lists"
)

// alertIDs gives the faults of names their IDs. A pager has one alert for each ID, so a fault of one zone must not
// take the ID that the loss of shared nodes needs. That ID is plain kindNameDown.
type alertIDs struct{ *topology }

const (
	// fewZones is how many zones can have the same fault by chance.
	fewZones = 3

	idOfManyBroken = kindNameDown + ":applications"
	idOfManyPools  = kindNameDown + ":nodes"
)

// idOfBroken returns the ID for the broken applications of a zone.
func idOfBroken(zone string) string { return idOf(kindNameDown, short(zone)) }

// idOfPool returns the ID for the loss of nodes that only one zone misses.
func (ai *alertIDs) idOfPool(zone string) string {
	if len(ai.byName) < 2 {
		return kindNameDown
	}
	return idOfManyPools + "," + short(zone)
}

func zonesOf(names []*name) []string {
	return sortedSet(lists.Map(names, func(n *name) string { return n.zone }))
}

// identifyLosses returns the ID of the incident for each name that has lost nodes of its own.
func (ai *alertIDs) identifyLosses(names []*name) map[*name]string {
	ids := map[*name]string{}
	alone := where(names, (*name).failsAlone)
	isMany := len(zonesOf(alone)) > fewZones
	for _, n := range alone {
		ids[n] = ai.idOfPool(n.zone)
		if isMany {
			ids[n] = idOfManyPools
		}
	}
	return ids
}

// failsAlone reports whether a name has lost a node that no other zone has lost, by itself or with its site.
func (n *name) failsAlone() bool {
	failsOtherZone := func(x *node) bool {
		return slices.ContainsFunc(x.failedFor, func(of *name) bool { return of.zone != n.zone })
	}
	return slices.ContainsFunc(n.failed, func(x *node) bool {
		withSharedSite := x.site.down() && slices.ContainsFunc(x.site.nodes, failsOtherZone)
		return !failsOtherZone(x) && !withSharedSite
	})
}

// hiddenByLoss returns the narrower incidents that cannot be judged while names have lost their nodes.
func (ai *alertIDs) hiddenByLoss(id string, names []*name) []string {
	ids := gather(zonesOf(names), func(zone string) []string { return []string{idOfBroken(zone), ai.idOfPool(zone)} })
	if id == kindNameDown {
		ids = append(ids, idOfManyBroken, idOfManyPools)
	}
	return ids
}

// breakTogether reports whether broken names hit most zones of their nodes, as when a shared database fails.
func breakTogether(names []*name) bool {
	nodes := setOf(gather(names, func(n *name) []*node { return n.nodes }))
	var hosted []*name
	for x := range nodes {
		hosted = append(hosted, where(x.names, func(n *name) bool { return n.probed })...)
	}
	broken := len(zonesOf(names))
	return broken > fewZones && 2*broken > len(zonesOf(hosted))
}

// hiddenWithSteering returns what cannot be judged after the loss of all steered names. While some are left, a zone
// that stays broken must not keep their incidents open.
func (ai *alertIDs) hiddenWithSteering() []string {
	if len(ai.names) > 0 {
		return nil
	}
	ids := []string{kindNameDown, kindNodesDown, kindFlaky, kindBusy, kindSplit}
	for _, label := range serverSites(ai.Status) {
		ids = append(ids, idOf(kindSiteDown, label))
	}
	return ids
}
