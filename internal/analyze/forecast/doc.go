// Package forecast owns the one model of who gets which answer. geodns drill plan, diff, test and geo
// report all ask it, so they print the same share for the same question.
//
// Invariant: nothing here decides an answer. Each question passes through the resolver, and an Answer
// lists every record that its trace shows as possible, so no result depends on a random draw.
//
// The address space is cut into cells, in which all addresses have the same country, rank all sites
// alike and match the same net=. Cells with the same best sites form a group, and one question stands
// for the whole group. While a site sheds clients, one network of each cell stands for that cell.
//
//	m := forecast.New(snap, table)
//	everyone := forecast.NewPopulation(forecast.Cells(m, m, forecast.ByUsers), m)
//	moves := forecast.Compare(m, m.With(forecast.Outage{Down: "fra"}), everyone, question)
package forecast
