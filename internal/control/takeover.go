package control

import "strings"

// Takeover says whether a fleet with fleet.etcd would replace a lost primary, as one server sees it.
type Takeover struct {
	// Etcd is true if etcd answers. Set is the in-sync set as last read, with the primary that wrote it first.
	Etcd bool     `json:"etcd"`
	Set  []string `json:"set"`
	// BuiltIn is true if the servers run etcd themselves.
	BuiltIn bool `json:"built-in,omitempty"`
	// EtcdRefuses is true if etcd answers reads, but takes no write from this server.
	EtcdRefuses bool `json:"etcd-refuses"`
	// Protected is true if any one server or site can be lost. Otherwise WhyNot has the reason.
	Protected bool   `json:"protected"`
	WhyNot    string `json:"why-not"`
	// Alone is true if this server acknowledges updates without a standby.
	Alone bool `json:"alone"`
	// Awaited lists the members without which this server cannot take over or, as the primary, acknowledge updates.
	Awaited []string `json:"awaited"`
	// Takeovers counts those of the last hour.
	Takeovers int `json:"takeovers"`
}

// Summary says whether the fleet is protected, and names the set.
func (t *Takeover) Summary() string {
	text := "protected"
	if !t.Protected {
		text = "not protected: " + t.WhyNot
	}
	if len(t.Set) > 0 {
		text += "; in-sync set: " + strings.Join(t.Set, ", ")
	}
	return text
}
