package overview

import "slices"

// doubt is a reason why it is unknown whether another name server still points to some nodes.
type doubt struct {
	rank doubtRank
	text string
}

// doubtRank decides which of several doubts the status shows: the highest.
type doubtRank int

const (
	noDoubt           doubtRank = iota
	secondaryCaughtUp           // a secondary was late, and its answers may still be cached
	serverUnmonitored           // nothing is known about a host in the NS records
	queryUnanswered             // a secondary did not answer our query
	fleetUnconfirmed            // a server of the fleet is silent, or its report proves nothing
	secondaryLate               // a secondary may lack the latest changes
	serverForeign               // the parent lists a server that is not ours
)

type doubts []doubt

func (list *doubts) add(rank doubtRank, text string) { *list = append(*list, doubt{rank, text}) }

func (list *doubts) remove(rank doubtRank) {
	*list = slices.DeleteFunc(*list, func(d doubt) bool { return d.rank == rank })
}

// worst returns the last doubt of the highest rank, or the zero doubt if there is none.
func (list *doubts) worst() (worst doubt) {
	for _, d := range *list {
		if d.rank >= worst.rank {
			worst = d
		}
	}
	return worst
}
