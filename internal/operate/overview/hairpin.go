package overview

import (
	"slices"
	"strings"

	"geodns/internal/control"
)

// natRecipe is the manual's section for name servers that cannot reach their own site's public address.
const natRecipe = "networks.md#nodes-behind-nat"

// downOnlyAtHome reports whether a name server at the node's own site finds the node down, while all other sites find it up.
// That is how a NAT gateway without hairpin looks.
func (tp *topology) downOnlyAtHome(v control.Vote) bool {
	n := tp.nodeAt(v.Address)
	onlyRecovering := v.Own == "down" && v.Reason == ""
	if n == nil || onlyRecovering {
		return false
	}
	failing := where(v.Sites, func(x control.SiteVote) bool { return x.Verdict == "down" })
	reached := slices.ContainsFunc(v.Sites, func(x control.SiteVote) bool { return x.Verdict == "up" })
	return reached && len(failing) == 1 && strings.EqualFold(failing[0].Site, n.site.Label)
}

// adviseOnNAT returns the remedy for a node that only its own site finds down.
func adviseOnNAT(s *survey, v control.Vote) control.Advice {
	name := s.nodeName(v.Address)
	return todo("Test "+name+" from outside. If it works, its site may lack hairpin NAT.",
		"See docs/"+natRecipe+". "+name+" is "+v.String()+".")
}
