package netdistance

// These tables are estimates, not measurements. They approximate where major cables land and where
// providers buy transit. Times are round-trip times in ms. See docs/geo.md for how the tables are
// used.

// hub is a city through which long-distance traffic passes.
type hub uint8

const (
	london hub = iota
	frankfurt
	marseille
	lisbon
	stockholm
	sofia
	moscow
	newYork
	miami
	dallas
	losAngeles
	seattle
	bogota
	lima
	santiago
	saoPaulo
	fortaleza
	lagos
	capeTown
	johannesburg
	mombasa
	mumbai
	chennai
	singapore
	hongKong
	seoul
	tokyo
	guam
	perth
	sydney
	auckland
	hubCount
)

var hubs = [hubCount]struct {
	name, country string
	lat, lon      float64
}{
	london:       {"London", "GB", 51.51, -0.13},
	frankfurt:    {"Frankfurt", "DE", 50.11, 8.68},
	marseille:    {"Marseille", "FR", 43.30, 5.37},
	lisbon:       {"Lisbon", "PT", 38.72, -9.14},
	stockholm:    {"Stockholm", "SE", 59.33, 18.07},
	sofia:        {"Sofia", "BG", 42.70, 23.32},
	moscow:       {"Moscow", "RU", 55.76, 37.62},
	newYork:      {"New York", "US", 40.71, -74.01},
	miami:        {"Miami", "US", 25.76, -80.19},
	dallas:       {"Dallas", "US", 32.78, -96.80},
	losAngeles:   {"Los Angeles", "US", 34.05, -118.24},
	seattle:      {"Seattle", "US", 47.61, -122.33},
	bogota:       {"Bogotá", "CO", 4.71, -74.07},
	lima:         {"Lima", "PE", -12.05, -77.04},
	santiago:     {"Santiago", "CL", -33.45, -70.67},
	saoPaulo:     {"São Paulo", "BR", -23.55, -46.63},
	fortaleza:    {"Fortaleza", "BR", -3.73, -38.53},
	lagos:        {"Lagos", "NG", 6.52, 3.38},
	capeTown:     {"Cape Town", "ZA", -33.92, 18.42},
	johannesburg: {"Johannesburg", "ZA", -26.20, 28.05},
	mombasa:      {"Mombasa", "KE", -4.05, 39.67},
	mumbai:       {"Mumbai", "IN", 19.08, 72.88},
	chennai:      {"Chennai", "IN", 13.08, 80.27},
	singapore:    {"Singapore", "SG", 1.35, 103.82},
	hongKong:     {"Hong Kong", "HK", 22.32, 114.17},
	seoul:        {"Seoul", "KR", 37.57, 126.98},
	tokyo:        {"Tokyo", "JP", 35.68, 139.69},
	guam:         {"Guam", "GU", 13.47, 144.75},
	perth:        {"Perth", "AU", -31.95, 115.86},
	sydney:       {"Sydney", "AU", -33.87, 151.21},
	auckland:     {"Auckland", "NZ", -36.85, 174.76},
}

// trunks lists the links between hubs in different regions; hubs within a region are connected
// directly. Latencies are inflated for cables that few providers use.
var trunks = [...]struct {
	a, b hub
	ms   float64
}{
	{moscow, stockholm, 20},
	{moscow, frankfurt, 35},
	// The Atlantic and the Americas.
	{london, newYork, 75},
	{lisbon, fortaleza, 130}, // most traffic still goes through the USA
	{newYork, saoPaulo, 115},
	{miami, fortaleza, 80},
	{miami, bogota, 45},
	{miami, lima, 75},
	{bogota, lima, 45},
	{lima, santiago, 35},
	// Cables along both African coasts run to Europe.
	{lisbon, lagos, 80},
	{lisbon, capeTown, 125},
	{lagos, capeTown, 110}, // much traffic goes through Europe
	{marseille, mombasa, 125},
	{mombasa, johannesburg, 50},
	// Europe reaches Asia through Suez, not across Siberia.
	{marseille, mumbai, 110},
	{marseille, singapore, 150},
	{chennai, singapore, 58}, // many providers take detours
	{singapore, hongKong, 36},
	{singapore, tokyo, 71},
	{hongKong, tokyo, 48},
	{hongKong, seoul, 65}, // much traffic goes through Japan
	{seoul, tokyo, 30},
	// The Pacific.
	{tokyo, seattle, 103},
	{tokyo, losAngeles, 118},
	{guam, tokyo, 35},
	{guam, hongKong, 50},
	{guam, sydney, 100},    // much traffic takes detours
	{singapore, perth, 78}, // much traffic takes detours
	{sydney, seattle, 167},
	{sydney, losAngeles, 161},
	{auckland, losAngeles, 140},
}

const (
	europe = "AD AL AT AX BA BE BG BY CH CZ DE DK EE ES EU FI FR GB GG GI GR HR HU IE IM IT JE LI LT LU LV " +
		"MC MD ME MK MT NL NO PL PT RO RS SE SI SJ SK SM UA VA XK"
	southernCone   = "AR BR CL PY UY"
	southernAfrica = "BW LS MW MZ NA SZ ZA ZM ZW"
	eastAfrica     = "BI KE RW SS TZ UG"
	centralAsia    = "KG KZ TJ TM UZ"
)

// regions lists groups of countries whose networks interconnect directly. Each unlisted country
// forms a separate region.
var regions = [...]string{
	europe, southernCone, southernAfrica, eastAfrica, centralAsia,
	"BM CA PM US", "AE BH KW OM PK QA SA", "AM GE", "IL PS", "BD BT IN NP", "KH LA MM MY SG TH", "CN KP", "AU NZ",
}

// exit is a hub that connects a country to other regions. ms is the latency added to the
// straight-line estimate.
type exit struct {
	hub hub
	ms  float64
}

// exits lists the exit hubs for each country. Every country appears exactly once.
var exits = [...]struct {
	countries string
	via       []exit
}{
	{europe, []exit{{london, 0}, {frankfurt, 0}, {marseille, 0}, {lisbon, 0}, {stockholm, 0}, {sofia, 0}}},
	{"RU", []exit{{moscow, 0}, {stockholm, 5}}},
	{"TR", []exit{{sofia, 10}}},
	{"FO GL IS", []exit{{london, 10}}},

	// The Caribbean and the north of South America depend on Miami.
	{"BM CA PM US", []exit{{newYork, 0}, {miami, 0}, {dallas, 0}, {losAngeles, 0}, {seattle, 0}}},
	{"MX", []exit{{dallas, 10}, {losAngeles, 15}}},
	{"AG AI AW BB BL BQ BS BZ CR CU CW DM DO GD GF GP GT GY HN HT JM KN KY LC MF MQ MS NI PR SR SV SX TC TT VC VG VI", []exit{{miami, 15}}},
	{"PA VE", []exit{{miami, 15}, {bogota, 25}}},
	{"CO", []exit{{bogota, 0}}},
	{"EC", []exit{{miami, 25}, {bogota, 15}, {lima, 15}}},
	{"PE", []exit{{lima, 0}}},
	{"BO", []exit{{lima, 15}, {santiago, 15}, {saoPaulo, 30}}},
	{southernCone, []exit{{saoPaulo, 0}, {fortaleza, 0}, {santiago, 0}}},

	// In North and West Africa, even traffic between neighbours is routed through Europe.
	{"DZ EG LY TN", []exit{{marseille, 10}}},
	{"EH MA", []exit{{lisbon, 15}, {marseille, 15}}},
	{"CV GM GN GW LR ML MR SL SN", []exit{{lisbon, 20}}},
	{"NG", []exit{{lagos, 0}}},
	{"BF BJ CF CI CM GA GH GQ NE ST TD TG", []exit{{lisbon, 35}, {lagos, 20}}},
	{"CD CG SH", []exit{{lisbon, 40}, {capeTown, 30}}},
	{"AO", []exit{{lisbon, 35}, {capeTown, 10}, {fortaleza, 15}}},
	{southernAfrica, []exit{{johannesburg, 0}, {capeTown, 0}}},
	{eastAfrica, []exit{{mombasa, 0}}},
	{"KM MG MU RE SC YT", []exit{{johannesburg, 15}, {mombasa, 20}}},
	{"DJ SO", []exit{{marseille, 20}, {mombasa, 25}}},
	{"ER ET SD", []exit{{marseille, 25}}},

	// From the Middle East and Central Asia, cables lead west rather than to India.
	{"CY IL JO LB PS SY YE", []exit{{marseille, 15}, {frankfurt, 20}}},
	{"BH KW QA SA", []exit{{marseille, 30}, {mumbai, 80}}},
	{"AE OM", []exit{{marseille, 40}, {mumbai, 45}}},
	{"AF IQ IR", []exit{{frankfurt, 35}}},
	{"AM AZ GE", []exit{{sofia, 15}, {moscow, 15}}},
	{centralAsia, []exit{{moscow, 20}}},
	{"PK", []exit{{marseille, 45}, {singapore, 30}}}, // hardly any peering with India

	// South and East Asia.
	{"BT IN NP", []exit{{mumbai, 0}, {chennai, 0}}},
	{"BD LK MV", []exit{{chennai, 10}, {singapore, 15}}},
	{"MY SG", []exit{{singapore, 0}}},
	{"BN ID IO MM TL", []exit{{singapore, 5}}},
	{"KH LA TH VN", []exit{{singapore, 10}, {hongKong, 15}}},
	{"PH", []exit{{hongKong, 10}, {singapore, 10}, {tokyo, 20}}},
	{"HK MO", []exit{{hongKong, 0}}},
	{"TW", []exit{{hongKong, 5}, {tokyo, 5}}},
	// Mainland China's gateways are congested, and much of its transit is bought in the USA.
	{"CN KP", []exit{{hongKong, 74}, {tokyo, 90}, {seoul, 105}, {seattle, 60}, {losAngeles, 50}}},
	{"MN", []exit{{hongKong, 20}, {moscow, 25}}},
	{"KR", []exit{{seoul, 0}}},
	{"JP", []exit{{tokyo, 0}}},

	// Oceania, and places that depend on satellites.
	{"AU NZ", []exit{{sydney, 0}, {perth, 0}, {auckland, 0}}},
	{"CC CX", []exit{{perth, 10}}},
	{"AQ HM NC NF NR PG SB VU", []exit{{sydney, 10}}},
	{"AS CK FJ KI NU PF PN TK TO TV UM WF WS", []exit{{sydney, 10}, {auckland, 15}, {losAngeles, 10}}},
	{"FM GU MH MP PW", []exit{{guam, 0}}},
	{"BV FK GS TF", []exit{{london, 50}}},
}
