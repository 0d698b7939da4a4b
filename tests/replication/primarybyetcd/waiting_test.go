package primarybyetcd

import "testing"

// Both survivors get a command before the takeover, so one applies its own and the other relays.
func TestTakeoverAppliesWaitingCommands(t *testing.T) {
	t.Parallel()
	c := newMembers(t, 3)
	c.writeSubject(0, "")
	c.writeSubject(1, "")
	primary := c.startMembers()
	primary.MustRun("drain", "one", "--zone", subjectZone(0))
	c.awaitEverywhere("www.z0.example", atSecond)
	c.awaitEverywhere("www.z1.example", atBoth)
	c.awaitProtected()
	survivors := without(c.servers, primary)
	primary.Kill()
	survivors[0].awaitSuccess("undrain", "one", "--zone", subjectZone(0))
	survivors[1].awaitSuccess("drain", "one", "--zone", subjectZone(1))
	c.fleet.AwaitPrimary()
	c.startMembers()
	c.awaitEverywhere("www.z0.example", atBoth)
	c.awaitEverywhere("www.z1.example", atSecond)
}
