// Command mkregions generates the table of subdivisions from the Unicode CLDR: codes, parents, and
// names in English and in each country's official languages.
package main

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/geo/towns"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: mkregions CLDR-COMMON-DIRECTORY OUTPUT")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "mkregions:", err)
		os.Exit(1)
	}
}

var (
	// remark matches annotations, as in "Cardiff²" and "Bremen (Land)".
	remark = regexp.MustCompile(` *[\[(].*|[²³¹†*]`)
	latin  = regexp.MustCompile(`\p{Latin}`)
)

// element holds the parts of a CLDR element that are used here.
type element struct {
	Type      string    `xml:"type,attr"`
	Contains  string    `xml:"contains,attr"`
	Status    string    `xml:"officialStatus,attr"`
	Text      string    `xml:",chardata"`
	Languages []element `xml:"languagePopulation"`
}

type cldr struct {
	Groups    []element `xml:"subdivisionContainment>subgroup"`
	Countries []element `xml:"territoryInfo>territory"`
	Names     []element `xml:"localeDisplayNames>subdivisions>subdivision"`
}

func (c *cldr) read(dir, file string) error {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return err
	}
	return xml.Unmarshal(text, c)
}

// names returns the names in Latin letters, by code as in "usca".
func (c *cldr) names(dir string) (map[string][]string, error) {
	all := []string{"en"}
	languages := map[string][]string{} // by country
	for _, country := range c.Countries {
		for _, l := range country.Languages {
			if l.Status != "" {
				languages[country.Type] = append(languages[country.Type], l.Type)
				if !slices.Contains(all, l.Type) {
					all = append(all, l.Type)
				}
			}
		}
	}
	names := map[string][]string{}
	for _, language := range all {
		var file cldr
		if err := file.read(dir, "subdivisions/"+language+".xml"); err != nil && (language == "en" || !errors.Is(err, fs.ErrNotExist)) {
			return nil, err
		}
		for _, n := range file.Names {
			country := strings.ToUpper(n.Type[:2])
			name := remark.ReplaceAllString(n.Text, "")
			renumbered := country == "IR" || (country == "MA" && n.Type < "maa") // CLDR has their former numbers
			if !renumbered && latin.MatchString(name) && (language == "en" || slices.Contains(languages[country], language)) {
				names[n.Type] = append(names[n.Type], name)
			}
		}
	}
	return names, nil
}

func run(dir, out string) error {
	var data cldr
	if err := errors.Join(data.read(dir, "supplemental/subdivisions.xml"),
		data.read(dir, "supplemental/supplementalData.xml")); err != nil {
		return err
	}
	names, err := data.names(dir)
	if err != nil {
		return err
	}
	var lines []string
	for _, group := range data.Groups {
		for id := range strings.FieldsSeq(group.Contains) {
			lines = append(lines, line(strings.ToUpper(id[:2]+"-"+id[2:]), strings.ToUpper(group.Type[2:]), names[id]))
		}
	}
	slices.Sort(lines)
	return os.WriteFile(out, []byte(strings.Join(lines, "")), 0o644)
}

// line formats a subdivision, with its synonyms and without repeated names.
func line(code, parent string, names []string) string {
	for entry := range strings.SplitSeq(strings.ReplaceAll(synonyms, "\n", ";"), ";") {
		if of, name, _ := strings.Cut(entry, "="); of == code {
			names = append(names, name)
		} else if of[:3] == code[:3] && parent == "" {
			names = slices.DeleteFunc(names, func(other string) bool { return towns.Key(other) == towns.Key(name) })
		}
	}
	fields := []string{code, parent}
	for _, name := range names {
		if !slices.ContainsFunc(fields[2:], func(had string) bool { return towns.Key(had) == towns.Key(name) }) {
			fields = append(fields, name)
		}
	}
	return strings.Join(fields, "\t") + "\n"
}

// synonyms lists common English names that CLDR lacks, or gives to two subdivisions.
const synonyms = `AR-B=Buenos Aires;AR-C=Buenos Aires F.D.;BG-22=Sofia-Capital;BG-22=Sofia-Grad;BG-23=Sofia;BY-HM=Minsk City
CH-BS=Basel-City;CH-GR=Grisons;CO-DC=Bogota D.C.;CZ-10=Prague;CZ-20=Central Bohemia;CZ-64=South Moravian;CZ-80=Moravian-Silesian
DE-HH=Free and Hanseatic City of Hamburg;DK-81=North Denmark;DK-82=Central Jutland;DK-83=South Denmark
ES-AS=Principality of Asturias;ES-CL=Castille and León;ES-CM=Castille-La Mancha;ES-NC=Navarre;ES-VC=Valencia
FR-20R=Corsica;FR-ARA=Rhône-Alpes;FR-BFC=Bourgogne;FR-NAQ=New Aquitaine;FR-NOR=Normandy;HR-21=City of Zagreb
IN-DL=National Capital Territory of Delhi;IT-57=The Marches;KR-49=Jeju-do;KR-50=Sejong-si;MX-CMX=Mexico City
PE-LMA=Lima Province;PL-20=Podlasie;RS-00=Belgrade;RU-MOS=Moscow Oblast;SA-02=Mecca;SA-03=Medina;UA-12=Dnipropetrovsk
UA-30=Kyiv City;UA-32=Kyiv Oblast;UA-46=Lviv;UA-51=Odesa;UA-63=Kharkiv;US-DC=District of Columbia;VE-A=Distrito Federal
CY-03=Larnaka;EE-37=Harjumaa;EE-39=Hiiumaa;FI-06=Kanta-Häme;FI-16=Päijät-Häme;KR-41=Gyeonggi-do;KR-42=Gangwon-do;KR-43=Chungcheongbuk-do
KR-44=Chungcheongnam-do;KR-45=Jeollabuk-do;KR-46=Jeollanam-do;KR-47=Gyeongsangbuk-do;KR-48=Gyeongsangnam-do;MX-MEX=México
NP-P3=Bagmati Province;NZ-MBH=Marlborough;PG-NCD=National Capital;PL-04=Kujawsko-Pomorskie;PL-26=Świętokrzyskie
IR-00=Markazi;IR-01=Gilan;IR-02=Mazandaran;IR-03=East Azerbaijan;IR-04=West Azerbaijan;IR-05=Kermanshah;IR-06=Khuzestan;IR-07=Fars
IR-08=Kerman;IR-09=Razavi Khorasan;IR-10=Isfahan;IR-11=Sistan and Baluchestan;IR-12=Kurdistan;IR-13=Hamadan;IR-14=Chaharmahal and Bakhtiari
IR-15=Lorestan;IR-16=Ilam;IR-17=Kohgiluyeh and Boyer-Ahmad;IR-18=Bushehr;IR-19=Zanjan;IR-20=Semnan;IR-21=Yazd;IR-22=Hormozgan;IR-23=Tehran
IR-24=Ardabil;IR-25=Qom;IR-26=Qazvin;IR-27=Golestan;IR-28=North Khorasan;IR-29=South Khorasan;IR-30=Alborz
MA-01=Tanger-Tetouan-Al Hoceima;MA-02=Oriental;MA-03=Fes-Meknes;MA-04=Rabat-Sale-Kenitra;MA-05=Beni Mellal-Khenifra;MA-06=Casablanca-Settat
MA-07=Marrakesh-Safi;MA-08=Draa-Tafilalet;MA-09=Souss-Massa;MA-10=Guelmim-Oued Noun;MA-11=Laayoune-Sakia El Hamra;MA-12=Dakhla-Oued Ed-Dahab
RU-AD=Adygeya;RU-ALT=Altay Kray;RU-ARK=Arkhangelskaya;RU-BU=Buryatiya;RU-CE=Chechnya;RU-CHU=Chukotka;RU-CU=Chuvashia;RU-IN=Ingushetiya
RU-KB=Kabardino-Balkariya;RU-KC=Karachayevo-Cherkesiya;RU-KDA=Krasnodarskiy;RU-KEM=Kuzbass;RU-KHM=Khanty-Mansia;RU-KK=Khakasiya
RU-KL=Kalmykiya;RU-KYA=Krasnoyarskiy;RU-LEN=Leningradskaya;RU-ME=Mariy-El;RU-MO=Mordoviya;RU-ORL=Orel;RU-PRI=Primorye
RU-PRI=Primorskiy (Maritime);RU-SAR=Saratovskaya;RU-SE=North Ossetia;RU-SMO=Smolenskaya;RU-TY=Tyva;RU-UD=Udmurtiya;RU-VOR=Voronezj
RU-YAN=Yamalo-Nenets;RU-YAR=Jaroslavl;RU-ZAB=Transbaikal;RU-ZAB=Zabaykalskiy (Transbaikal);IN-AN=Andaman and Nicobar`
