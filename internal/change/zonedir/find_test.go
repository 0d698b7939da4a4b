package zonedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const bare = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"

func stating(zone string) string { return "$ORIGIN " + zone + ".\n" + bare }

func writeTree(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestImpliedZone(t *testing.T) {
	for file, want := range map[string]string{
		"db.example.org": "example.org", "example.org": "example.org", "Example.ORG.db": "example.org", "a/b/example.org.zone": "example.org",
		"example.org.hosts": "example.org", "db.example.org.": "example.org", "corp.acme.zone": "corp.acme", "db.office.lan": "office.lan",
		"example.co.za": "example.co.za", "db.xn--bcher-kva.xn--p1ai": "xn--bcher-kva.xn--p1ai", "localhost.zone": "localhost",
		"db.192.0.2": "2.0.192.in-addr.arpa", "192.0.2.rev": "2.0.192.in-addr.arpa", "db.10": "10.in-addr.arpa", "db.10.0.1": "1.0.10.in-addr.arpa",
		"db.1.168.192": "1.168.192.in-addr.arpa", "db.0.0.127": "0.0.127.in-addr.arpa", "db.192.168.10": "10.168.192.in-addr.arpa",
		"2.0.192.in-addr.arpa": "2.0.192.in-addr.arpa", "db.2.0.192.in-addr": "2.0.192.in-addr.arpa", "db.0": "0.in-addr.arpa",
		// These could mean several things.
		"db.local": "", "db.198": "", "db.empty": "", "forward.zone": "", "db.193.0.10": "", "db.192.0.2.1": "", "named.example.org": "",
		"db.example.org.internal": "", "example.org.external": "", "db.example.org.zone": "", "db.corp.acme": "", "db.": "", "internal.zone": "",
	} {
		if got := impliedZone(file); got != want {
			t.Errorf("%s implies %q, want %q", file, got, want)
		}
	}
}

func TestCopies(t *testing.T) {
	for _, file := range strings.Split("example.org.zone~|#db.example.org#|db.example.org.bak|example.org.zone.1|example.org.old.zone|example.org-20261120.zone|"+
		"db.example.org.2026-11-20|example.org.zone.dpkg-dist|example.org copy.zone|old/example.org.zone|disabled-zones/example.org|db.example.org.retired|example.org_BASE_1234.zone|soa.inc|previous_records/example.org|zones.bak/db.example.org|2026-11-20/example.org|"+
		"RCS/db.example.org,v|db.example.org.signed|db.192.0.2.orig|forward.bak2|example.org.zone.j2|example.org.zone.in|db.example.org.1|db.example.org_old", "|") {
		if !isCopy(file) {
			t.Errorf("%s does not count as a copy", file)
		}
	}
	for _, file := range strings.Fields("backup.example.org.zone old.example.org db.192.0.2 reverse/203/db.203.0.113 reverse/203.0.113/zone example.new my.zone.example.org example.inc.zone example.xn--p1ai.zone 2.0.192.in-addr.zone db.2001-db8-1234 dc1.zone example.dn42") {
		if isCopy(file) {
			t.Errorf("%s counts as a copy", file)
		}
	}
}

// Each directory is read with and without Detect. Zones are listed as FILE=ZONE, and warnings by the
// start of their text.
func TestFinder(t *testing.T) {
	type files = map[string]string
	for name, tt := range map[string]struct {
		files, names             files
		detected, warned         string
		bySuffix, warnedBySuffix string
	}{
		"names and folders": {
			files:    files{"a.example.zone": bare, "db.b.example": bare, "c.example": bare, "reverse/db.192.0.2": bare, "x/y/main": stating("d.example")},
			detected: "a.example.zone=a.example. c.example=c.example. db.b.example=b.example. reverse/db.192.0.2=2.0.192.in-addr.arpa. x/y/main=d.example.",
			bySuffix: "a.example.zone=a.example.", warnedBySuffix: "c.example is ignored; rename|db.b.example is ignored;|reverse/db.192.0.2 is ignored; rename it to 2.0.192.in-addr.arpa.zone|x/y/main is ignored; rename it to d.example.zone",
		},
		"included files": {
			files:    files{"base.zone": bare, "web.zone": "www A 192.0.2.1\n", "mail.a.example.zone": "@ A 192.0.2.2\n", "a.example.zone": "$INCLUDE base.zone\n$INCLUDE web.zone\n$INCLUDE mail.a.example.zone mail\n"},
			detected: "a.example.zone=a.example.",
			bySuffix: "a.example.zone=a.example. base.zone=base. mail.a.example.zone! web.zone!", warnedBySuffix: "base.zone is included by a.example.zone|mail.a.example.zone is included by|web.zone is included by",
		},
		"a zone that another includes": {
			files:    files{"a.example.zone": bare, "b.example.zone": "$INCLUDE a.example.zone\n"},
			detected: "a.example.zone=a.example. b.example.zone=b.example.", bySuffix: "a.example.zone=a.example. b.example.zone=b.example.",
		},
		"includes from above": {
			files:    files{"common/soa": bare, "zones/db.a.example": "$INCLUDE ../common/soa\n", "zones/db.b.example": "$INCLUDE common/soa\n"},
			names:    files{"zones/db.b.example": "b.example."},
			detected: "zones/db.a.example=a.example. zones/db.b.example=b.example.", bySuffix: "zones/db.b.example!", warnedBySuffix: "zones/db.a.example is ignored",
		},
		"scripts and documents": {
			files:    files{"a.example.zone": bare, "README.md": "# Zones\n\nStart with:\n\n" + stating("b.example"), "add.sh": "#!/bin/sh\ncat <<EOF\n" + bare, "named.conf": "zone \"a\" {};\n", "db.root": ". 60 NS a.example.\n", "managed-keys.bind": stating(""), "geodns.db": "\x00\x01", "example.sh": bare},
			detected: "a.example.zone=a.example. example.sh=example.sh.", warned: "named.conf is not read", bySuffix: "a.example.zone=a.example.", warnedBySuffix: "example.sh is ignored",
		},
		"backups": {
			files:    files{"a.example.zone": bare, "a.example.zone.bak": bare, "old/a.example.zone": bare, "b.example.zone~": stating("b.example"), "a.example.old.zone": bare},
			detected: "a.example.zone=a.example.", warned: "b.example.zone~ is ignored because it looks like a backup",
			bySuffix: "a.example.old.zone=a.example.old. a.example.zone=a.example.", warnedBySuffix: "a.example.old.zone looks like a backup|b.example.zone~ is ignored because",
		},
		"reverse zones whose files end in numbers": {
			files: files{
				"db.arpa.in-addr.192.0.2": stating("2.0.192.in-addr.arpa"), "db.arpa.in-addr.192.0.2.1": stating("2.0.192.in-addr.arpa"),
				"example.org-100.51.198": stating("100.51.198.in-addr.arpa"),
			},
			detected:       "db.arpa.in-addr.192.0.2=2.0.192.in-addr.arpa. example.org-100.51.198=100.51.198.in-addr.arpa.",
			warnedBySuffix: "db.arpa.in-addr.192.0.2 is ignored; rename|example.org-100.51.198 is ignored; rename",
		},
		"leftovers": {
			files:    files{"db.a.example": bare, "db.a.example.signed": stating("a.example"), "db.b.example.whatever": stating("b.example"), "mail.inc": "@ 60 MX 1 a\n", "hosts.mx": "@ 60 MX 1 a\n"},
			detected: "db.a.example=a.example.", warned: "db.a.example.signed is ignored, so the zone is served without|db.b.example.whatever is ignored because it looks like|hosts.mx is ignored because it has no SOA",
			warnedBySuffix: "db.a.example is ignored;|db.a.example.signed is ignored|db.b.example.whatever is ignored",
		},
		"several files for a zone": {
			files:    files{"a.example.zone": bare, "0/a.example.zone": bare, "in/db.b.example": bare, "out/db.b.example": bare},
			names:    files{"out/db.b.example": "b.example."},
			detected: "a.example.zone=a.example. out/db.b.example=b.example.", warned: "0/a.example.zone is ignored because a.example.zone also|in/db.b.example is ignored because out/db.b.example also",
			bySuffix: "a.example.zone=a.example. out/db.b.example=b.example.", warnedBySuffix: "0/a.example.zone is ignored because|in/db.b.example is ignored because",
		},
		"unclear and damaged": {
			files:    files{"db.empty": bare, "db.a.example": "$TTL 60\n@ S0A ns1 h 1 2 3 4 5\n", "b.example": "# ours\n" + bare, "hosts.zone": "www 60 A 192.0.2.1\n"},
			detected: "db.a.example!", warned: "b.example is ignored because other text|db.empty is ignored because neither its name|hosts.zone is ignored because it has no SOA",
			bySuffix: "hosts.zone!", warnedBySuffix: "b.example is ignored because other text|db.empty is ignored; rename it to NAME.zone",
		},
	} {
		dir := writeTree(t, t.TempDir(), tt.files)
		for detect, want := range map[bool][2]string{true: {tt.detected, tt.warned}, false: {tt.bySuffix, tt.warnedBySuffix}} {
			d := New(dir)
			d.SetLayout(Layout{Names: tt.names, Detect: detect})
			if got := scanned(t, d, ScanOptions{}); got != want[0] {
				t.Errorf("%s, detect %v: serves %s, want %s", name, detect, got, want[0])
			}
			got := d.Finder.Warnings(false)
			starts := func(text, start string) bool { return strings.HasPrefix(text, dir+"/"+start) }
			if !slices.EqualFunc(got, slices.Collect(strings.FieldsFuncSeq(want[1], func(c rune) bool { return c == '|' })), starts) {
				t.Errorf("%s, detect %v: warnings\n%s\nwant %s", name, detect, strings.Join(got, "\n"), want[1])
			}
		}
	}
}

// scanned describes the results of a scan: FILE=ZONE, FILE! if it is refused, or FILE- if its zone is gone.
func scanned(t *testing.T, d *Dir, o ScanOptions) string {
	t.Helper()
	d.Quiet = 0
	results, err := d.Scan(o)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, r := range results {
		switch {
		case r.Gone:
			list = append(list, r.Name+"-")
		case r.Zone == nil:
			list = append(list, r.Name+"!")
		default:
			list = append(list, r.Name+"="+r.Apex.String())
		}
	}
	return strings.Join(list, " ")
}

// A file that is no longer recognisable keeps its zone, and an edit to one file can change the role
// of another.
func TestDetectFollowsEdits(t *testing.T) {
	d := New(t.TempDir())
	d.ShrinkLimit = 0
	d.SetLayout(Layout{Detect: true})
	for _, step := range [][3]string{
		{"sub/main", stating("a.example"), "sub/main=a.example."},
		{"sub/main", "", "sub/main!"},
		{"sub/main", bare, "sub/main!"},
		{"sub/main", stating("typo.example"), "sub/main!"},
		{"sub/main", stating("a.example"), "sub/main=a.example."},
		{"b.example", "", ""},
		{"b.example", bare, "b.example=b.example."},
		{"head", stating("c.example"), "head=c.example."},
		{"db.c.example", "$INCLUDE head\n", "db.c.example=c.example."},
		{"b.example.zone", bare, "b.example.zone=b.example."},
		{"b.example.zone", "", "b.example.zone!"},
		{"head", stating("c.example") + "www A 192.0.2.1\n", ""},
	} {
		writeTree(t, d.path, map[string]string{step[0]: step[1]})
		if got := scanned(t, d, ScanOptions{Names: []string{step[0]}}); got != step[2] {
			t.Fatalf("after writing %q to %s: %s, want %s", step[1], step[0], got, step[2])
		}
	}
}

// Kubernetes links each subfolder of a volume into a hidden folder.
func TestLinkedFolders(t *testing.T) {
	dir := writeTree(t, t.TempDir(), map[string]string{"..data/sub/db.a.example": bare, "real/db.b.example": bare})
	for link, target := range map[string]string{"sub": "..data/sub", "again": "real", "real/up": "..", "twice": "..data/sub"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := NewFinder(dir, Layout{Detect: true}).Files(); err != nil || !slices.Equal(got, []string{"real/db.b.example", "sub/db.a.example"}) {
		t.Errorf("Files() = %q, %v, want real/db.b.example and sub/db.a.example", got, err)
	}
}
