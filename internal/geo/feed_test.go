package geo

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

func TestLayers(t *testing.T) {
	f := newFolder(t)
	f.k = NewTableKeeper(Options{
		Databases: []string{database(t, "GeoIP2-City")}, Networks: f.path("nets"), Whois: f.path("whois"),
		Feeds: []Feed{{File: f.path("a")}, {File: f.path("b")}},
	})
	f.replace("nets", nil)
	f.replace("a", nil)
	f.expect(true, "b: file not found; fetch it", "GB", "")
	f.replace("b", nil)
	for _, step := range [][2]string{{"whois", "FR"}, {"a", "SE"}, {"b", "JP"}, {"nets", "US"}} {
		f.replace(step[0], []byte("192.0.2.0/24,"+step[1]))
		f.expect(true, "", "GB", step[1])
		for _, info := range f.k.table.Describe() {
			if (info.Source == placeOf(f.k.table, "192.0.2.1").Source) != (info.File == f.path(step[0])) {
				t.Errorf("a place from %s is confused with %+v", step[0], info)
			}
		}
	}
	// A broken feed keeps its last good content while other files change.
	f.replace("b", []byte("<html>"))
	f.expect(false, "too many bad lines", "GB", "US")
	f.replace("nets", nil)
	f.replace("whois", []byte("81.2.69.0/24,FR"))
	f.expect(true, "too many bad lines", "FR", "JP")
	f.replace("b", nil)
	f.must(os.Remove(f.path("whois")))
	f.expect(true, "", "GB", "SE")
	f.expect(false, "", "GB", "SE")
}

func TestFeedOverDatabase(t *testing.T) {
	f := newFolder(t)
	f.replace("a", []byte("89.160.20.0/24,FR\n216.160.83.0/24,US\n81.2.69.0/24,,\n0.0.0.0/0,JP\n"))
	f.replace("b", []byte("prefix,country,owner\n10.1.0.0/16,JP,x\n10.0.0.0/8,JP,y\n"))
	table, err := Load(Options{Databases: []string{database(t, "GeoIP2-Enterprise")}, Feeds: []Feed{
		{File: f.path("a")}, {File: f.path("b"), Within: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/9")}},
	}})
	f.must(err)
	for addr, want := range map[string]Place{
		"89.160.20.112": {Country: "FR", ASN: 64501, Source: place.FirstFeed},
		"216.160.83.56": with(milton(), 64502), // The database agrees with the feed and is more precise.
		"2002:a01::":    {Country: "JP", Source: place.FirstFeed + 1},
		"10.2.0.0":      {},
	} {
		if got := placeOf(table, addr); got != want {
			t.Errorf("%s: %+v, want %+v", addr, got, want)
		}
	}
	expectScopes(t, table, map[string]string{"81.2.69.160": "GB 81.2.69.0/24", "89.160.20.9": "FR 89.160.20.0/24"})
	got := Warnings(table.Describe(), time.Time{})
	if len(got) != 2 || !strings.Contains(got[0].Message, `column "owner" is ignored`) || !strings.Contains(got[1].Message, "too wide") {
		t.Errorf("the feed has the warnings %v, want one for the unknown column and one for the wide prefix", got)
	}
}

func TestSkipBad(t *testing.T) {
	f := newFolder(t)
	o := Options{Networks: f.path("nets"), SkipBad: true}
	f.replace("nets", []byte(strings.Repeat("x,y,z\n1.0.0.0/24,SE\n1.0.1.0/24,SE\n", 2*maxErrors)+"1.0.0.0/24,FR\n"))
	table, err := Load(o)
	f.must(err)
	expectScopes(t, table, map[string]string{"1.0.0.0": "SE 1.0.0.0/23"})
	if got := table.Describe()[0].Skipped; got.Count != 2*maxErrors+1 || got.Line != 1 {
		t.Errorf("SkipBad skipped %+v, want %d lines, starting at line 1", got, 2*maxErrors+1)
	}
	f.replace("nets", []byte("prefix,contry\n1.0.0.0/24,SE\n"))
	if _, err := Load(o); err == nil {
		t.Error("SkipBad accepted a bad header, want an error")
	}
}

// Regression test: a line of commas used a hundred times its size in memory. As a header, it also
// slowed down every row.
func TestFeedSkipsLongLines(t *testing.T) {
	commas := strings.Repeat(",", 2000)
	info, err := Options{}.CheckFeed(Feed{}, []byte("#"+commas+"\n5.0.0.0/24,SE"+commas+"\n5.0.1.0/24,SE\n"))
	if err != nil || info.Networks != 1 || info.Skipped.Count != 1 {
		t.Errorf("want one network and one skipped line, got %+v, %v", info, err)
	}
}

// Excel for Mac's encoding looks like Windows-1252, but gives other letters.
func TestFeedInUnknownEncoding(t *testing.T) {
	info, err := Options{}.CheckFeed(Feed{}, []byte("5.0.0.0/24,DE,DE-BY,M\x9fnchen,\r5.0.1.0/24,SE,,,\r"))
	if err != nil || info.Networks != 2 || !strings.Contains(info.Unread.Reason, "not UTF-8") {
		t.Errorf("want two networks and a warning about the city, got %+v, %v", info, err)
	}
}

func TestFeedLines(t *testing.T) {
	const net, point = "5.0.0.0/24,", "prefix,country,lat,lon\n5.0.0.0/24,"
	for _, tt := range [][3]string{ // lower layer, upper layer, expected place of 5.0.0.1
		{net + "SE", "5.0.0.1,FR", "SE,, country"},
		{net + "SE", net + "FR\n5.0.0.1,", "FR,, country"},
		{"", "5.0.0.9,FR", "FR,, country"},
		{net + "US,CA", net + "US", "US,CA, subdivision"},
		{net + "US,CA", net + "US,NY", "US,NY, subdivision"},
		{point + "US,40,-120", net + "US", "US,, source"},
		{net + "US,CA,Fresno", point + "US,40,-75", "US,, source"},
		{"", point + "US,x,-75", "US,, country"},
		{"", net + "US,California,Los Angeles", "US,,Los Angeles city"},
		{"", net + "GB,GB-,London", "GB,,London city"},
		{"", net + "UK,GB-ENG,\x01", "GB,ENG, country"},
		{"", net + "BR,US-PR,S\xe3o Paulo", "BR,,São Paulo city"},
		{"", net + "US,US-PR,San Juan", "PR,,San Juan city"},
		{"", net + ",FR-974", "RE,, country"},
		{"", net + "HK,CN-HK", "HK,, country"},
	} {
		f := newFolder(t)
		f.replace("a", []byte(tt[0]))
		f.replace("b", []byte(tt[1]))
		table, err := Load(Options{Feeds: []Feed{{File: f.path("a")}, {File: f.path("b")}}, Centre: country.Centre, Towns: true})
		f.must(err)
		p := placeOf(table, "5.0.0.1")
		if got := fmt.Sprintf("%s,%s,%s %s", p.Country, p.Subdivision, p.City, towns.BasisOf(&p)); got != tt[2] {
			t.Errorf("merging %q gave %s, want %s", tt[:2], got, tt[2])
		}
	}
}

func TestFeedLimits(t *testing.T) {
	many := func(format string) (text string) {
		for i := range maxCover + 1 {
			text += fmt.Sprintf(format, 20+i)
		}
		return text
	}
	for _, tt := range [][3]string{ // within, content, outcome
		{"20.0.0.0/8", many("%d.0.0.0/8,SE\n") + "6.0.0.0/8,bad", "1 good, 0 bad"},
		{"5.0.0.0/25", "5.0.0.0/25,SE", "whole /24"},
		{"", many("5.0.%d.0/24,,,,\n"), "0 good, 0 bad, <nil>"},
		{"", many("%d.0.0.0/8,SE\n"), "covers too many"},
		{"", many("20%d::/16,SE\n"), "covers too many"},
		{"", many("5.0.0.0/8,SE # %d\n"), "9 good"},
		{"0.0.0.0/0", many("%d.0.0.0/8,SE\n"), "9 good"},
		{"", "172.0.0.0/8,SE", "private"},
		{"", "5.0.0.0/8,Sweden,SE-AB", "not a country"},
	} {
		var f Feed
		if tt[0] != "" {
			f.Within = []netip.Prefix{netip.MustParsePrefix(tt[0])}
		}
		info, err := Options{}.CheckFeed(f, []byte(tt[1]))
		if got := fmt.Sprintf("%d good, %d bad, %v", info.Networks, info.Skipped.Count, err); !strings.Contains(got, tt[2]) {
			t.Errorf("checking the feed %q gave %s, want %s", tt[:2], got, tt[2])
		}
	}
}

// Regression test: status blocked while a database was being parsed, which would deadlock here.
func TestStatusDuringReload(t *testing.T) {
	var k *TableKeeper
	k = NewTableKeeper(Options{BuiltIn: func() (World, error) {
		if k.Warnings(time.Time{}) != nil || k.Err() != nil {
			t.Error("a new TableKeeper has warnings or an error, want none before the first Reload")
		}
		return World{}, os.ErrInvalid
	}})
	if k.Reload(); k.Err() == nil {
		t.Error("Err() = nil after a failed Reload, want its error")
	}
}
