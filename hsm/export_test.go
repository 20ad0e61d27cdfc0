package hsm

var SnapshotMessage, BackupMessage = snapshotMessage, backupMessage

var FingerprintKeyMessage = fingerprintKeyMessage

var LoadsPerRestart = &loadsPerRestart
