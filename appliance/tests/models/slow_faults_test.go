//go:build e2e && !race

package models

import (
	"time"
)

// slowParts are the rows, in groups that each have a site of their own.
var slowParts = map[string][]slowPart{
	"nodes": {
		{name: "the leader's disk needs 2 s", begin: (*slowSite).slowLeadersDisk},
		{name: "the leader's TPM needs 0.3 s", begin: slowLeadersTPM(300)},
		{name: "the leader's TPM needs 1.5 s", begin: slowLeadersTPM(1500)},
		{name: "the leader's TPM needs 3 s", begin: slowLeadersTPM(3000)},
		{
			name: "a follower's disk needs 0.6 s, and the leader dies", begin: (*slowSite).slowFollowersDiskAndKillLeader,
			whyUsersSuffer: "with two faults, each commit waits for the slow disk",
		},
		{name: "a follower's TPM needs 0.4 s, and the leader restarts", begin: (*slowSite).slowFollowersTPMAndRestartLeader},
		{name: "a follower's disk needs 2 s, and the leader restarts", begin: (*slowSite).slowFollowersDiskAndRestartLeader},
		{name: "the leader has no file descriptors", begin: (*slowSite).exhaustLeadersFiles},
		{name: "the leader's journal blocks while a follower restarts", begin: (*slowSite).blockLeadersJournal},
	},
	"network": {
		{name: "the agent's node is cut off behind HAProxy", begin: (*slowSite).cutOffAgentsNode},
		{name: "the link between the followers is cut", begin: (*slowSite).cutFollowersLink},
		{name: "a follower's links need 0.3 s", begin: (*slowSite).slowFollowersLinks},
		{name: "the operator reaches only HAProxy", begin: (*slowSite).hideNodesFromOperator},
		{name: "the agent lists nodes that are gone", begin: (*slowSite).listDeadNodes},
		{
			name: "the first name server is silent", begin: (*slowSite).silenceFirstNameServer,
			whyUnnamed: "every lookup succeeds, and the product doesn't monitor DNS",
		},
		{name: "both name servers are silent, and the leader dies", begin: (*slowSite).silenceDNSAndKillLeader},
		{name: "all nodes move, and reload", begin: (*slowSite).moveAllNodes, whyUnnamed: "the reload ends the fault"},
	},
	"connectors": {
		{name: "the first directory server needs 0.55 s", begin: (*slowSite).slowFirstDirectoryServer},
		{name: "one machine's path to the directory needs 1 s", begin: (*slowSite).slowOneDirectoryPath},
		{name: "one machine loses the directory", begin: (*slowSite).cutOneDirectoryPath},
		{name: "one machine loses the cluster", begin: (*slowSite).cutOneClusterPath},
		{name: "one machine's journal blocks", begin: (*slowSite).blockConnectorsJournal},
		{name: "one machine's clock is 90 s ahead", begin: stepClocks(90*time.Second, 1)},
		{name: "the mail server trickles", begin: (*slowSite).slowMailServer},
		{
			name: "the SMS provider hangs for one carrier", begin: (*slowSite).hangOneCarrier,
			whyUnnamed: "the connector can't tell a carrier from a number",
		},
	},
	// If every part of a kind is slow, nothing is better. The product must stay where it is, and say so.
	"shared": {
		{
			name: "all directory servers need 0.4 s", begin: (*slowSite).slowAllDirectoryServers,
			whyUsersSuffer: "a sign-in needs up to a dozen answers", whyUnnamed: "each question still fits its time",
		},
		{name: "all disks need 0.4 s", begin: (*slowSite).slowAllDisks, whyUsersSuffer: "each commit waits for two disks"},
		{name: "all TPMs are overloaded", begin: (*slowSite).overloadAllTPMs, whyUsersSuffer: "the flood gets its share"},
		{name: "the backup folder hangs", begin: (*slowSite).hangBackupFolder},
		{name: "all clocks of connectors are 90 s behind", begin: stepClocks(-90*time.Second, 2)},
	},
}
