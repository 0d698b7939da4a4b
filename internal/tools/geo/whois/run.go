package whois

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/place"
)

// Run is a batch of look-ups for new addresses and stale entries.
type Run struct {
	Client *Client
	File   *File
	// Table is the geolocation data, excluding whois results.
	Table *place.Table
	Now   time.Time
	// MaxAge is the age at which an entry is refreshed.
	MaxAge time.Duration
	// Limit is the maximum number of networks to look up.
	Limit  int
	Report func(Result)

	asked  int
	tried  map[netip.Prefix]bool
	left   int
	failed map[string]bool // errors already reported
}

// Result is the outcome of looking up one address.
type Result struct {
	Entry
	Cached bool
	// Geofeed is the URL of the feed that the network's owner publishes, if any.
	Geofeed string
	// Incomplete is the error from following a referral to a more specific server, if any.
	Incomplete error
	Err        error
}

// PoorlyLocated returns the public clients that have no country, or that the database places in one of
// the given countries without further detail. The busiest come first.
func PoorlyLocated(t *place.Table, queries map[netip.Addr]uint64, countries []string) []netip.Addr {
	public := egress.New(nil)
	list := slices.DeleteFunc(slices.Collect(maps.Keys(queries)), func(a netip.Addr) bool {
		if anycast.Contains(place.Unwrap(a)) {
			return true // The registry would only return the operator's head office.
		}
		return !imprecise(placeOf(t, a), countries...) || public.CheckRange(place.Unwrap(a)) != nil
	})
	slices.SortFunc(list, func(a, b netip.Addr) int { return cmp.Or(cmp.Compare(queries[b], queries[a]), a.Compare(b)) })
	return list
}

func placeOf(t *place.Table, a netip.Addr) place.Place {
	n, _ := t.Find(a)
	return t.Place(n)
}

func imprecise(p place.Place, countries ...string) bool {
	if p.Source == place.Networks || (p.Placed() && !p.Source.Global()) {
		return false
	}
	// A built-in state ends no doubt about the country, or an upgrade would drop the saved answers.
	coarse := p.Source == place.BuiltIn || (p.Subdivision == "" && p.City == "")
	return p.Country == "" || (slices.Contains(countries, p.Country) && coarse)
}

// dropLocated removes entries for clients that another source can now locate.
func (r *Run) dropLocated() {
	for prefix, e := range r.File.entries {
		if e.Doubt != "" && !imprecise(placeOf(r.Table, e.Asked), e.Doubt, "EU") {
			delete(r.File.entries, prefix)
			r.File.changed = true
		}
	}
}

// Do reports a result for each address in named and looks up uncached clients. If refresh is set,
// it also refreshes stale entries. It returns the number of networks left for a later run.
func (r *Run) Do(ctx context.Context, named, clients []netip.Addr, refresh bool) (left int) {
	r.tried = map[netip.Prefix]bool{}
	r.failed = map[string]bool{}
	r.dropLocated()
	for _, a := range named {
		a = place.Unwrap(a)
		if why := egress.New(nil).CheckRange(a); why != nil {
			r.Report(Result{
				Entry: Entry{Asked: a}, Err: fmt.Errorf("%w, so no registry has a location for it; add it to geo.networks", why),
			})
		} else if note := anycast.Note(a); note != "" {
			r.Report(Result{Entry: Entry{Asked: a}, Err: errors.New(note)})
		} else if e, fresh := r.cached(a); fresh {
			if e.Doubt != "" {
				e.Doubt = ""
				r.File.entries[e.Prefix] = e
				r.File.changed = true
			}
			e.Asked = a
			r.Report(Result{Entry: e, Cached: true})
		} else {
			r.ask(ctx, a, "")
		}
	}
	var old []Entry
	if refresh {
		old = slices.DeleteFunc(r.File.sorted(), r.fresh)
		slices.SortStableFunc(old, func(a, b Entry) int { return a.Date.Compare(b.Date) })
	}
	// Alternate between new clients and stale entries, so that neither group starves the other.
	for len(clients)+len(old) > 0 {
		clients = r.askFirstNew(ctx, clients)
		if len(old) > 0 {
			if e, ok := r.File.entries[old[0].Prefix]; ok && !r.fresh(e) {
				r.ask(ctx, e.Asked, e.Doubt)
			}
			old = old[1:]
		}
	}
	return r.left
}

func (r *Run) askFirstNew(ctx context.Context, clients []netip.Addr) (rest []netip.Addr) {
	for i, a := range clients {
		if e, fresh := r.cached(place.Unwrap(a)); !fresh {
			if !e.Prefix.IsValid() {
				e.Doubt = cmp.Or(placeOf(r.Table, a).Country, "unknown")
			}
			r.ask(ctx, place.Unwrap(a), e.Doubt)
			return clients[i+1:]
		}
	}
	return nil
}

func (r *Run) fresh(e Entry) bool { return r.Now.Sub(e.Date).Abs() <= r.MaxAge }

func (r *Run) cached(a netip.Addr) (e Entry, fresh bool) {
	e, ok := r.File.find(a)
	return e, ok && r.fresh(e)
}

// ask looks up an address, at most once per /24 or /56 in each run. A failure leaves the file
// unchanged.
func (r *Run) ask(ctx context.Context, a netip.Addr, doubt string) {
	block := netip.PrefixFrom(a, byFamily(a, place.BlockBits4, place.BlockBits6)).Masked()
	if r.tried[block] {
		return
	}
	r.tried[block] = true
	if r.asked >= r.Limit || ctx.Err() != nil {
		r.left++
		return
	}
	before := r.Client.requests
	found, err := r.Client.lookup(ctx, a)
	if ctx.Err() != nil || (r.Client.requests == before && r.failed[fmt.Sprint(err)]) {
		r.left++ // No request was made or completed, so do not count or report it.
		return
	}
	r.asked++
	if err != nil {
		r.failed[err.Error()] = true
		r.Report(Result{Entry: Entry{Asked: a}, Err: err})
		return
	}
	e := Entry{r.extent(block, found), found.country, found.subdivision, found.city, found.source, r.Now, a, doubt}
	r.File.put(e)
	r.Report(Result{Entry: e, Geofeed: found.geofeed, Incomplete: found.incomplete})
}

// extent returns the prefix to store a result under. A registered network may contain smaller
// assignments, so the prefix is kept narrow and excludes addresses that r.Table locates elsewhere.
func (r *Run) extent(block netip.Prefix, found record) netip.Prefix {
	a := block.Addr()
	widest := byFamily(a, 16, 32)
	if found.country == "" {
		widest = byFamily(a, 24, 48)
	}
	_, scope := r.Table.Find(a)
	return netip.PrefixFrom(a, min(max(found.bits, scope, widest), block.Bits())).Masked()
}
