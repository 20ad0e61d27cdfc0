package cli

// levelNodesReportExpiry is the feature level from which a node's program reports the keys and admissions that expire.
const levelNodesReportExpiry = 4
