package node

// The feature levels from which rules hold. Below them, a member may run a release that doesn't know the rule.
const (
	levelKeptOnDisk            = 2 // a node records the level in its Memory
	levelNodesCanMove          = 2 // a member can change its addresses
	levelEffectsAreSigned      = 2 // a node signs the hash of all effects with each checkpoint
	levelHeldKeysAreSigned     = 2 // a node signs which versions of the wrapping key it holds
	levelSafeSealsWholeRecords = 3 // the safe gets each seed with its account, and re-wraps the whole record
	levelBackupHasSeed         = 4 // a backup has a sealed seed of its own
	levelThrottlingIsAnAnswer  = 4 // an attempt that the module throttles is committed: see account.Command.Throttled
)
