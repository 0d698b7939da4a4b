package files

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// The rules for files that delete records from dynamic updates, and for those that may fail to delete their own.
const (
	ruleDropped = "updates-dropped"
	ruleKept    = "records-kept"
	ruleGivenUp = "uncommitted-edit"
)

// acceptZones validates zones read from files. A zone that can't be published keeps its last good
// version.
func (ld *Loader) acceptZones(list []*zonedir.Result, rest publish.Rest) {
	rules := ld.Settings.Zones()
	var own []*zonedir.Result
	defer ld.accepting.Clear()
	if !ld.Serving.Load() {
		ld.restoreHeld(slices.Concat(rest.Held, rest.Missing))
	}
	others := sync.OnceValue(func() *snapshot.Table { return ld.previewZones(list) })
	for _, r := range list {
		ld.accepting.Store(r.Apex, nil)
		r.Reapply = ld.reapplying && !r.Released
		was := ld.zones.Get(r.Apex).held
		if r.Reapply && was == heldDiffers {
			ld.zones.Edit(r.Apex, func(z *zoneState) { z.chosen = r.Zone.Digest() })
		}
		if rules.Lists(r.Apex) {
			r.Refuse(zonedir.RuleSecondary, zonedir.NotUsed, zonedir.NotUsedRemedy)
			continue
		}
		change := r.Change()
		change.Confirmed = ld.confirming && !r.Released
		if err := ld.Publisher.Admit(publish.KindFile, change, ld.holds(r, others)); err != nil {
			if !errors.Is(err, publish.ErrFileHeld) {
				r.Refuse(zonedir.RuleSerial, err.Error(), "")
				r.Held = !errors.Is(err, publish.ErrHeld) // the zone has diverged
			}
			continue
		}
		if !ld.Serving.Load() && ld.Publisher.Storage.DiffersFromFile(r.Apex) {
			ld.store.RestoreLocal(r.Apex) // other zones may depend on this one; safe because no queries are served yet
		}
		ld.store.CheckLost(r.Apex)
		ld.findStampedDigest(r)
		r.WasMissing = ld.zones.Get(r.Apex).wasMissing
		ld.findUncommitted(r)
		r.Gate = ld.chooseGate(r)
		own = append(own, r)
	}
	own = ld.applyAwaitedAccess(own)
	rest.Held = ld.addHeldSincePromotion(rest.Held)
	rest.Fileless = ld.listFilelessBeside(list, rest)
	rest.Missing = slices.Concat(rest.Missing, rest.Fileless)
	for i, c := range zonedir.Check(ld.Publisher, own, rest) {
		ld.noteRecords(own[i].Apex, &c)
		ld.noteOpening(own[i], c.Opening)
		if c.Ungranted {
			ld.RolledBack(own[i].Apex) // rollbackWarning then reports the updates
		}
		warnKept(own[i], c.Kept)
		ld.refuseIneffective(own[i])
		if r := own[i]; r.Zone != nil && c.Signed && dnssec.HasOwnRecords(r.Zone) {
			r.Warn("dnssec-records-ignored",
				"geodns signs this zone, so the file's DNSKEY, CDS, CDNSKEY, RRSIG and NSEC records are ignored",
				"remove them from the file")
		}
		if r := own[i]; r.Zone != nil && len(c.Dropped) > 0 {
			if !ld.Merges(r.Apex) {
				r.Replaces = publish.CountAuthored(c.Before)
				if ld.zones.Get(r.Apex).chosen == r.Zone.Digest() {
					continue // the operator has chosen this file over the former primary's
				}
			}
			r.Warn(ruleDropped,
				fmt.Sprintf("loading this file deletes %s added by dynamic updates or a former primary (served in serial %d, "+
					"but missing from the file), starting with: %s",
					humanize.Count(len(c.Dropped), "record"), c.Before.Serial(), zonefile.Lines(c.Dropped, 1)[0]),
				ld.adviseOnDropped(problem.Problem{Zone: r.Apex.String(), Serial: c.Before.Serial()}).Remedy)
		}
	}
}

// restoreHeld serves the stored versions of the zones whose files are refused or missing at the start, so that the other files are judged
// beside them.
func (ld *Loader) restoreHeld(held []wire.Domain) {
	for _, apex := range held {
		if !ld.Settings.Zones().Lists(apex) && !ld.staysOut(apex) {
			ld.store.RestoreLocal(apex)
		}
	}
}

// refuseIneffective applies risky-changes to the errors of geodns check that only a file's text shows. If the
// file is accepted, noteIneffective reports them.
func (ld *Loader) refuseIneffective(r *zonedir.Result) {
	refuses := ld.Settings.Config().RefusesRisky() || r.Gate.IsPulled()
	if refuses && len(r.Ineffective) > 0 && ld.zones.Get(r.Apex).ineffective == "" {
		r.RiskIneffective(ld.Settings.Workflows().Zones)
	}
}

// fresh returns a file's findings, except for warnings that were already logged.
func (ld *Loader) fresh(r *zonedir.Result) []zonefile.Finding {
	var now []string
	for _, f := range r.Findings {
		if f.Severity == zonefile.Warning && len(now) < humanize.MaxListed {
			now = append(now, f.Message) // omit the line number, which other edits can shift
		}
	}
	before := ld.warned[r.File]
	ld.warned[r.File] = now
	if now == nil {
		delete(ld.warned, r.File)
	}
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f zonefile.Finding) bool {
		return f.Severity == zonefile.Warning && slices.Contains(before, f.Message)
	})
}

// report logs the outcome of reading a zone file.
func (ld *Loader) report(r *zonedir.Result) {
	findings := ld.fresh(r)
	if slices.ContainsFunc(findings, func(f zonefile.Finding) bool { return f.Rule == "size-limit" }) {
		ld.Reached.Add(limit.ZoneFile)
	}
	if r.Shrunk && r.Missing {
		ld.Reached.Add(limit.ZonesLost)
	}
	for i, f := range findings {
		if i == humanize.MaxListed {
			ld.Log.Error("further zone file problems omitted: run geodns check to see them all",
				"event", "more-findings-omitted", "file", r.File, "findings", len(findings)-i)
			break
		}
		level := slog.LevelError
		if f.Severity == zonefile.Warning {
			level = slog.LevelWarn
		}
		ld.Log.Log(context.Background(), level, f.Message, "event", "zone-file-finding", "at", f.Pos.String(), "remedy", f.Remedy)
	}
	name := r.Apex.String()
	switch {
	case r.Gone: // logged by persist.Store.ZonesRemoved
	case r.Missing:
		ld.Log.Error("zone file is missing: still serving the last good version", "event", "zone-file-broken", "zone", name, "file", r.File)
	case r.Kept && r.Held:
		ld.Log.Error("change of a zone file is held: still serving the last accepted version",
			"event", "zone-file-broken", "zone", name, "file", r.File)
	case r.Kept:
		ld.Log.Error("zone file has errors: still serving the last good version", "event", "zone-file-broken", "zone", name, "file", r.File)
	case r.Apex == "": // the findings were logged above
	case r.Zone == nil && ld.Publisher.Serving(r.Apex) != nil:
		ld.Log.Error("zone file rejected: still serving the current version", "event", "zone-file-refused", "zone", name, "file", r.File)
	case r.Zone == nil && ld.isLeftOut(r):
		ld.Log.Error("new zone not loaded because its file has errors", "event", "zone-load-failed", "zone", name, "file", r.File)
	case r.Zone == nil:
		ld.Log.Error("zone not loaded because its file has errors: queries return SERVFAIL",
			"event", "zone-load-failed", "zone", name, "file", r.File)
	default:
		ld.Log.Debug("zone read", "event", "zone-read", "zone", name, "serial", r.Zone.Serial(),
			"records", r.Stats.Records, "took", r.Took.Round(time.Microsecond))
	}
}

// maxSerials limits the zones that are named in the log for one scan.
const maxSerials = 10

// summary returns the totals of a published scan, and the serials now served, as log attributes.
func (ld *Loader) summary(results []zonedir.Result) []any {
	var zones, broken, gone, records int
	var serials []string
	for i := range results {
		switch r := &results[i]; {
		case r.Gone:
			gone++
		case r.Zone == nil:
			broken++
		default:
			zones++
			records += r.Stats.Records
			if z := ld.Publisher.Serving(r.Apex); z != nil && zones <= maxSerials {
				serials = append(serials, fmt.Sprint(r.Apex.String(), " ", z.Serial()))
			}
		}
	}
	attrs := []any{"zones", zones, "records", records}
	if zones > maxSerials {
		serials = append(serials, fmt.Sprintf("and %d more", zones-maxSerials))
	}
	if serials != nil && ld.Serving.Load() {
		attrs = append(attrs, "serials", strings.Join(serials, ", "))
	}
	if broken > 0 {
		attrs = append(attrs, "broken", broken)
	}
	if gone > 0 {
		attrs = append(attrs, "gone", gone)
	}
	return attrs
}
