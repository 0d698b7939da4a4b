package config

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
)

// Fingerprint holds keyed hashes of the settings that would govern a member as the primary. It leaves out
// what belongs to one machine, such as its name, paths and listeners. Different releases compare these hashes.
type Fingerprint struct {
	// Sections is indexed by top-level key. A key whose default or form changes gets a new suffix, such as "#2", so that
	// members with the same file and different releases do not seem to differ.
	Sections    map[string]uint32
	Credentials map[string]uint32 // by a name such as "the token deploy"
}

// Fingerprints returns a Fingerprint for each of Fleet.MemberKeys, so that members can also be compared during
// a rotation. c must have passed Join. The role does not affect the result.
func (c *Config) Fingerprints() map[string]Fingerprint {
	f := &c.Fleet
	keys := slices.DeleteFunc(slices.Clone(c.Keys), func(k Key) bool { return f.IsMemberKey(k.Name) })
	zones := slices.DeleteFunc(slices.Clone(c.ZoneList), func(z Zone) bool { return z.Implied })
	for i := range zones {
		// These follow from the other settings.
		zones[i].Trusted = ZoneTransfer{}
		zones[i].Updates = slices.DeleteFunc(slices.Clone(zones[i].Updates), func(u Updates) bool { return u.Kept })
	}
	sections := map[string]string{
		"api":             canonical(c.API.Tokens) + canonical(len(c.API.Listen) > 0),
		"catalog":         canonical(Catalog{Produce: f.OwnCatalog, Consume: f.OutsideConsume}),
		"dnssec":          canonical(c.DNSSEC.Resolver.Off),
		"fleet":           canonical(Fleet{Servers: f.Servers, Keys: f.Keys}),
		"keys":            canonical(keys),
		"limits":          canonical(Limits{ZoneFile: c.Limits.ZoneFile, UpdateRate: c.Limits.UpdateRate}),
		"probe-allow":     canonical(c.ProbeAllow),
		"risky-changes#2": canonical(c.RefusesRisky()),
		"secondary":       canonical(c.Secondary),
		"shrink-limit":    canonical(c.ShrinkLimit),
		"transfer": canonical(Transfer{
			Allow:     slices.DeleteFunc(slices.Clone(c.Transfer.Allow), func(p Peer) bool { return f.IsMemberKey(p.Key) }),
			Decisions: slices.DeleteFunc(slices.Clone(c.Transfer.Decisions), f.IsMemberKey),
			Notify:    f.OutsideNotify, NotifyNS: c.Transfer.NotifyNS,
		}),
		"zone#2":     canonical(zones),
		"zone-files": canonical(c.DetectZones),
	}
	if f.Etcd.Enabled() {
		sections["fleet"] += canonical(f.Etcd.Prefix)
	}
	if f.Etcd.BuiltIn {
		sections["fleet"] += "built-in"
	}
	credentials := map[string]string{}
	for _, t := range c.API.Tokens {
		if len(c.API.Listen) > 0 {
			credentials["the token "+t.Name] = canonical(t.SHA256)
		}
	}
	for _, k := range keys {
		credentials["the key "+k.Name] = canonical(k)
	}
	all := map[string]Fingerprint{}
	for i, name := range f.MemberKeys {
		all[name] = Fingerprint{keyedHashes(f.Keys[i], sections), keyedHashes(f.Keys[i], credentials)}
	}
	return all
}

func keyedHashes(key Secret, texts map[string]string) map[string]uint32 {
	hashes := map[string]uint32{}
	for name, text := range texts {
		mac := hmac.New(sha256.New, key.Reveal())
		mac.Write([]byte("geodns configuration\x00" + text))
		hashes[name] = binary.BigEndian.Uint32(mac.Sum(nil))
	}
	return hashes
}

// canonical returns a setting as text, including its secrets. It skips unset fields, so that a release can add
// one, and ignores the order of entries that have names.
func canonical(setting any) string {
	switch s := setting.(type) {
	case Secret:
		return fmt.Sprintf("%x", s.Reveal())
	case netip.Addr, netip.AddrPort, netip.Prefix:
		return fmt.Sprint(s)
	}
	var parts []string
	switch v := reflect.ValueOf(setting); v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && !value.IsZero() && (value.Kind() != reflect.Slice || value.Len() > 0) {
				parts = append(parts, field.Name+"="+canonical(value.Interface()))
			}
		}
		slices.Sort(parts)
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, canonical(v.Index(i).Interface()))
		}
		switch setting.(type) {
		case []Token, []Key, []Member, []Secondary:
			slices.Sort(parts)
		}
	default:
		return fmt.Sprintf("%#v", setting)
	}
	return fmt.Sprint(parts)
}
