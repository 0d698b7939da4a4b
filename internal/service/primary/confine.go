package primary

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/due"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/transfer/notify"
)

// settings.Current keeps private zones from the secondaries that would publish them. This file has what that needs to remember.

// hiddenPrefix begins storelayout.Confined on a hidden primary.
const hiddenPrefix = "hidden "

// AccessChanged implements publish.Options.AccessChanged.
func (pr *Primary) AccessChanged() {
	pr.accessChanged.Wake()
	pr.moved.Wake()
}

// ConfinesCatalog implements transfer.Zones. It counts the zones that were private too, so that no IXFR deletes an
// entry that the peer never got.
func (pr *Primary) ConfinesCatalog(key string) bool {
	return !pr.Settings.Hidden() && !pr.Settings.IsMemberKey(key) && pr.Publisher.QueryACLs.HasPrivate()
}

// notified returns the configured servers that hear of a zone's changes.
func (pr *Primary) notified(apex wire.Domain) []notify.Peer {
	return pr.Settings.Notified(apex, pr.Snapshot.Load().Zones.Named(apex))
}

// confinement is the content of storelayout.Confined.
type confinement struct {
	hidden      bool
	fingerprint string // that the catalog's last serial stands for
}

func (pr *Primary) confinedMark() (c confinement) {
	mark, _ := pr.store.Marks(storelayout.Confined).Get(persist.AllZones)
	c.fingerprint, c.hidden = strings.CutPrefix(mark.Value, hiddenPrefix)
	return c
}

func (pr *Primary) storeConfined(fingerprint string) {
	mark := persist.Mark{Value: fingerprint}
	if pr.Settings.Hidden() {
		mark.Value = hiddenPrefix + fingerprint
	}
	pr.store.Marks(storelayout.Confined).Set(persist.AllZones, mark)
	_ = pr.store.SaveMarks() // it logs a failure
}

// isHidden reports whether this server is a hidden primary. While a change of that is held for any zone, the server
// stays what it was. Otherwise one mistake would send out the private zones, or withdraw all the others.
func (pr *Primary) isHidden() bool {
	rules := pr.Settings.Zones()
	was, wanted := pr.Settings.Hidden(), pr.Settings.Config().HidesAllZones()
	if was == wanted {
		return was
	}
	for s := range pr.Snapshot.Load().Zones.Each {
		if s.Zone != nil && s.Access.IsPublic() == wanted && rules.Zone(s.Domain()).Access.IsPublic() != wanted {
			return was
		}
	}
	return wanted
}

// confinedFingerprint hashes what decides which private zones a secondary finds in the catalog. It is "" if there are none.
func (pr *Primary) confinedFingerprint() string {
	cfg, zones := pr.Settings.Config(), pr.Snapshot.Load().Zones
	if pr.Settings.Hidden() || cfg.Catalog.Produce == "" || !cfg.HasOutsideSecondary(cfg.Catalog.Produce) {
		return ""
	}
	var text []byte
	for _, apex := range pr.Publisher.QueryACLs.Remembered() {
		if a := zones.Named(apex).Restriction(); !a.IsPublic() && !a.Catalog {
			text = fmt.Append(text, apex, a.Networks, pr.Settings.Zones().Zone(apex).DescribeTrusted())
		}
	}
	if text == nil {
		return ""
	}
	return strconv.FormatUint(xxhash.Sum64(text), 16)
}

// noteHidden applies isHidden.
func (pr *Primary) noteHidden() {
	hidden := pr.isHidden()
	if hidden == pr.Settings.Hidden() {
		return
	}
	pr.Settings.SetHidden(hidden)
	pr.storeConfined(pr.confinedMark().fingerprint)
	pr.moved.Wake()
}

// confine follows a change of the private zones or their peers. The catalog then gets a new serial, because some
// secondaries get other entries of it. A server that is not the primary yet tries again once it has read its files.
func (pr *Primary) confine(ctx context.Context) {
	pr.noteHidden()
	now := pr.confinedFingerprint()
	if now == pr.confinedMark().fingerprint || !pr.Settings.Role().Phase.Writes() {
		return
	}
	apex := zonefile.Apex(pr.Settings.Config().Catalog.Produce)
	if pr.Publisher.Serving(apex) != nil {
		if pr.Members != nil { // a secondary may get the catalog from a member, which must have the zones' versions by then
			wait, cancel := context.WithTimeout(ctx, memberLag)
			pr.watcher.AwaitPeers(wait)
			cancel()
		}
		if ctx.Err() != nil || pr.Paused.Load() || pr.Publisher.Renew(apex) != nil {
			return
		}
	}
	pr.storeConfined(now)
}

// memberLag is how long a member may take to get the zones that belong to a version of the catalog.
const memberLag = 3 * time.Second

// AwaitCatalog implements transfer.Zones. A member must not guess which entries a secondary may get, because the
// secondary keeps them for as long as the serial stays.
func (pr *Primary) AwaitCatalog(z *zone.Zone, key string) (ready bool) {
	apex := z.Domain()
	if !pr.Settings.Secondary(apex) || !pr.Settings.FromMembers(apex) || pr.Settings.IsMemberKey(key) || pr.Settings.Hidden() {
		return true
	}
	listed, _ := catalog.Members(z)
	if listed == nil {
		return true // no consumer follows it
	}
	isUnsure := func(m catalog.Member) bool {
		s := pr.Snapshot.Load().Zones.Named(m.Name)
		if s == nil || s.Zone == nil {
			return true
		}
		return s.Access.IsPublic() != publish.CarriedList(s.Zone).IsPublic() && !dnssec.Presigned(s.Zone)
	}
	wait, cancel := context.WithTimeout(context.Background(), memberLag)
	defer cancel()
	for slices.ContainsFunc(listed.Members, isUnsure) {
		if !due.Sleep(wait, memberLag/30) {
			return false
		}
	}
	return true
}
