package country

import "strings"

// The members of each group. The EU has 27 states; GF, GP, MF, MQ, RE and YT are the outermost
// regions with codes of their own (TFEU article 349), and AX is part of Finland. The Azores, Madeira
// and the Canary Islands have the codes of their states.
const (
	inEU  = "AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MT NL PL PT RO SE SI SK GF GP MF MQ RE YT AX"
	inEEA = inEU + " IS LI NO"
)

// Members returns the country codes of the group EU or EEA.
func Members(group string) []string {
	if group == "EEA" {
		return strings.Fields(inEEA)
	}
	return strings.Fields(inEU)
}
