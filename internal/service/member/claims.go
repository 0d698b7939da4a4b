package member

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/change/gitdir"
	"geodns/internal/change/publish"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

const (
	// claimPrefix begins the second line of an export. It is a comment, so the export stays a zone file.
	claimPrefix = "; for geodns: "
	// claimFormat is the version of exports that have that line. Those of release 1.2 lack it.
	claimFormat = 2
	// maxClaimed limits claim.Names, and maxClaimSize the line.
	maxClaimed   = 1000
	maxClaimSize = 2 << 20
)

// cause is what made the changes in an export. It is stored.
type cause string

const (
	byUpdate  cause = "update"
	byCommit  cause = "commit"
	byEdit    cause = "edit" // of a file that git may not have
	byCommand cause = "command"
)

// claim says what an export has that the primary lacked, so that the warning can end with its cause. It is stored.
type claim struct {
	Format  int          `json:"format"`
	Zone    string       `json:"zone"`
	Version zone.Digest  `json:"version"`
	Role    lineage.Role `json:"role"`
	// File is the digest of the export's zone file, and Against that of the file that the primary had instead.
	File    zone.Digest `json:"file"`
	Against zone.Digest `json:"against"`
	Causes  []cause     `json:"causes"`
	// Whole is true if the primary lacked the zone, and Orphan if it may never have known the zone.
	Whole  bool `json:"whole,omitempty"`
	Orphan bool `json:"orphan,omitempty"`
	// Records is the digest of the export's records at Names, or of all if Whole is true. Names is empty if there are too many.
	Records uint64   `json:"records"`
	Names   []string `json:"names"`
}

// newClaim describes what z has at some names, and next lacks. next may be nil.
func (ex *exports) newClaim(z, next *zone.Zone, names []string, branch publish.Branch) claim {
	stamp := lineage.Of(z)
	c := claim{
		Format: claimFormat, Zone: wire.NameString(z.Apex()), Version: z.Digest(), Role: stamp.Role,
		File: stamp.File, Against: lineage.Of(next).File,
	}
	if branch.Updated && stamp.Content != lineage.FilesOnly {
		c.Causes = append(c.Causes, byUpdate)
	}
	if withoutJournal := branch.Names == nil; branch.Commanded || (withoutJournal && stamp.RewoundSince(lineage.Of(next))) {
		c.Causes = append(c.Causes, byCommand)
	}
	_, repository := gitdir.Locate(ex.Settings.Start.Zones)
	inGit := repository != "" && !stamp.Uncommitted
	if branch.Edited && inGit {
		c.Causes = append(c.Causes, byCommit)
	} else if branch.Edited {
		c.Causes = append(c.Causes, byEdit)
	}
	if len(names) <= maxClaimed {
		c.Names = names
		c.Records = recordsDigest(z, names)
	}
	return c
}

func (c claim) line() string {
	text, _ := json.Marshal(c) // it has only numbers and strings
	return claimPrefix + string(text) + "\n"
}

// readClaim returns the claim in an exported file, if it has one that this release understands.
func readClaim(path string) (c claim, ok bool) {
	f, err := os.Open(path)
	if err != nil {
		return c, false
	}
	defer f.Close()
	lines := bufio.NewReader(io.LimitReader(f, maxClaimSize))
	_, _ = lines.ReadString('\n') // the heading; after an error, the next line is empty
	line, _ := lines.ReadString('\n')
	text, ok := strings.CutPrefix(line, claimPrefix)
	ok = ok && json.Unmarshal([]byte(text), &c) == nil
	return c, ok && c.Format == claimFormat
}

// isServed reports whether z, which may be nil, has the same records as the export wherever the two differed.
func (c claim) isServed(z *zone.Zone) bool {
	if z == nil {
		return false
	}
	names := c.Names
	if c.Whole {
		names = authoredNames(z)
	}
	return len(names) > 0 && len(names) <= maxClaimed && recordsDigest(z, names) == c.Records
}

// recordsDigest identifies what people have written at some names, in any order of the records.
func recordsDigest(z *zone.Zone, names []string) uint64 {
	var lines []string
	for _, name := range names {
		for _, rr := range authoredAt(z, []byte(zonefile.Apex(name))) {
			lines = append(lines, fmt.Sprintf("%x %d %d %x", rr.Owner, rr.Type, rr.TTL, rr.Data))
		}
	}
	slices.Sort(lines)
	return xxhash.Sum64String(strings.Join(lines, "\n"))
}

// authoredAt returns the records of a name that come from files and updates. The SOA has no serial.
func authoredAt(z *zone.Zone, owner []byte) (list []wire.RR) {
	node, found := z.Find(owner)
	if !found {
		return nil
	}
	for sets := node.All(); sets.Next(); {
		for data := range wire.Records(sets.Set.Records) {
			list = append(list, wire.RR{Owner: owner, Type: sets.Set.Type, TTL: sets.Set.TTL, Data: data})
		}
	}
	list = publish.Authored(z, list)
	if len(owner) == len(z.Apex()) {
		soa := z.SOA()
		list = append(list, soa.WithSerial(0))
	}
	return list
}

// authoredNames returns the names that have records from files and updates, or more than maxClaimed of them.
func authoredNames(z *zone.Zone) (names []string) {
	for owner := range z.Each {
		if len(names) > maxClaimed {
			break
		}
		name := wire.NameString(owner)
		isNew := len(names) == 0 || names[len(names)-1] != name // the sets of a name come together
		if isNew && len(authoredAt(z, owner)) > 0 {
			names = append(names, name)
		}
	}
	return names
}
