# Prometheus rules for Strongroom. Give each cluster a job of its own, whose name begins with "strongroom".
# Connectors belong in a job whose name begins with "connectors-strongroom".
# The pages that runbooks name are in /usr/share/doc/strongroom.
groups:
  - name: strongroom
    rules:
      - alert: StrongroomNoQuorum
        expr: max by (job) (strongroom_ready{check="quorum"}) == 0 or max by (job) (up{job=~"strongroom.*"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Nobody can sign in.
          runbook: Start the nodes that are down. If their disks are lost, see "Most nodes are lost" in disaster-recovery.md.
      - alert: StrongroomNoNodeReady
        expr: max by (job) (min by (job, instance) (strongroom_ready)) == 0 unless max by (job) (strongroom_ready{check="quorum"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node is ready, so nobody can sign in.
          runbook: Run `strongroom cluster status`, and look each check up under "A node is not ready" in troubleshooting.md.
      - alert: StrongroomServiceDown
        expr: max by (job) (strongroom_troubles{cause="service-down"} unless on (job, instance) strongroom_ready == 0) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A kind of connector, such as RADIUS or the portal, has no ready server left, or a tenant is suspended.
          runbook: Run `strongroom cluster status`. It names the connector and the cause. See "Connectors" in monitoring.md.
      - alert: StrongroomConnectorFails
        expr: max by (job) (strongroom_troubles{cause="connector-fails"} unless on (job, instance) strongroom_ready == 0) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A connector is silent or not ready. Another one of its kind still serves.
          runbook: Run `strongroom cluster status`. It names the connector and the cause. See "Connectors" in monitoring.md.
      # The next three take their severity from the metric: critical if sign-ins depend on it. A node that isn't ready may have old data.
      - alert: StrongroomClientExpired
        expr: max by (job, severity) (strongroom_troubles{cause="client-expired"} unless on (job, instance) strongroom_ready == 0) > 0
        for: 1m
        annotations:
          summary: A client is rejected, because its key or its admission has expired.
          runbook: Run `strongroom cluster status`. It names the client and the command. If the client is no longer needed, suspend it.
      - alert: StrongroomClientsRefused
        expr: max by (job, severity) (strongroom_troubles{cause="clients-refused"}) > 0
        for: 1m
        annotations:
          summary: A client is rejected, because its key is unknown or replaced. After a restore, that is likely.
          runbook: Run `strongroom cluster status`. It names the client. See "Renew a key" in clients.md.
      - alert: StrongroomCodesUndelivered
        expr: max by (job, severity) (strongroom_troubles{cause="codes-undelivered"} unless on (job, instance) strongroom_ready == 0) > 0
        for: 2m
        annotations:
          summary: A webhook accepts no SMS or voice codes. Users who have only a phone can't sign in.
          runbook: Run `strongroom cluster status`, which names the step that fails.
      # Anybody can send requests with an unknown key, so they don't count here.
      - alert: StrongroomRequestsFail
        expr: sum by (job) (rate(strongroom_api_requests_total{route=~"POST .*/verifications", outcome=~"unavailable|unknown|overloaded|internal"}[5m]))
          > 0.05 * sum by (job) (rate(strongroom_api_requests_total{route=~"POST .*/verifications", outcome!~"unknown-client|certificate-required"}[5m]))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: More than 1 in 20 verifications get no decision.
          runbook: Run `strongroom cluster status`. The log of the nodes has a warning for each failure.
      - alert: StrongroomVerificationsSlow
        expr: sum by (job) (rate(strongroom_api_request_seconds_bucket{route=~"POST .*/verifications", le="2.5"}[5m]))
          < 0.9 * sum by (job) (rate(strongroom_api_request_seconds_count{route=~"POST .*/verifications"}[5m]))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: More than 1 in 10 verifications take over 2.5 seconds. Gateways may give up before the answer.
          runbook: Look at `strongroom_module_waiting`, at the disks, and at the network between the nodes.
      # A node that is back within 5 minutes each time never counts as down.
      - alert: StrongroomNodeRestarts
        expr: changes(process_start_time_seconds{job=~"strongroom.*"}[30m]) >= 5
        labels: {severity: warning}
        annotations:
          summary: The node has started five times or more within half an hour.
          runbook: Read `journalctl -u strongroom` on the node, or type `log` at the image's console. See "A node is down" in troubleshooting.md.
      # A restart of each of seven nodes takes up to seven elections. A node that joins or returns catches up with the term.
      - alert: StrongroomManyElections
        expr: min by (job) (delta(strongroom_raft_term[10m])) > 10
        labels: {severity: warning}
        annotations:
          summary: The nodes have held more than ten elections in ten minutes. Sign-ins wait during each.
          runbook: See "The leader keeps changing" in troubleshooting.md.
      - alert: StrongroomNodeDown
        expr: up{job=~"strongroom.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next failure can stop the cluster.
          runbook: Read `journalctl -u strongroom -u strongroom-module` on the node, or type `log` at the image's console. It may wait for its module.
      - alert: StrongroomTooFewNodes
        expr: max by (job) (strongroom_raft_members) < 3
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The cluster has fewer than three nodes. It stops if one fails.
          runbook: See "Add a node" in nodes.md.
      - alert: StrongroomNodeNotReady
        expr: strongroom_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node verifies no codes. The label `check` names what has failed.
          runbook: Look the check up under "A node is not ready" in troubleshooting.md.
      - alert: StrongroomLinkCut
        expr: max by (job, instance) (strongroom_troubles{cause="link-cut"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node can't reach another one that is up. The next failure can stop the cluster.
          runbook: Run `strongroom cluster status`, which names both nodes. Check the firewall, the routes and DNS between them.
      - alert: StrongroomLinkSlow
        expr: max by (job, instance) (strongroom_troubles{cause="link-slow"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node waits long for each answer from another one. Sign-ins are slow if either leads.
          runbook: Run `strongroom cluster status`, which names both nodes and the time. Check the network between them.
      - alert: StrongroomWebhookBlocked
        expr: max by (job, instance) (strongroom_troubles{cause="webhook-blocked"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The node can't deliver to a webhook that other nodes reach.
          runbook: Run `strongroom cluster status`, which names the webhook and the error. See "A part is slow" in troubleshooting.md.
      # A node that writes only now and then reports its disk only now and then.
      - alert: StrongroomDiskSlow
        expr: max by (job, instance) (avg_over_time(strongroom_troubles{cause="disk-slow"}[5m])) > 0.4
        labels: {severity: warning}
        annotations:
          summary: The node's disk is slow. If all disks are, so are sign-ins.
          runbook: Run `strongroom cluster status`, which has the measured time. See "A part is slow" in troubleshooting.md.
      - alert: StrongroomModuleSlow
        expr: max by (job, instance) (strongroom_troubles{cause="module-slow"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node's TPM or HSM is unusually slow, and so are sign-ins.
          runbook: Look at the load of the module, and at the network to it.
      - alert: StrongroomModuleOverloaded
        expr: max by (job, instance) (strongroom_troubles{cause="module-overloaded"}) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: >-
            The node's TPM is overloaded, and refuses requests. Most come from
            {{ with printf "topk(1, sum by (client) (rate(strongroom_module_refusals_total{instance='%s', work!='import'}[5m])))" $labels.instance | query -}}
            {{ or (. | first | label "client") "new connections" }}{{ else }}an unknown client{{ end }}.
          runbook: Run `strongroom cluster status`, which names the client and its source. See "A TPM is overloaded" in troubleshooting.md.
      - alert: StrongroomNodeIsSafe
        expr: max by (job) (strongroom_troubles{cause="node-is-safe"}) > 0
        labels: {severity: critical}
        annotations:
          summary: A node has the key or the TPM of a safe. Anyone who takes over that node may get the wrapping key.
          runbook: Run `strongroom cluster status`, which names the node. See "A node is also the safe" in incidents.md.
      - alert: StrongroomFileDamaged
        expr: max by (job, instance) (strongroom_troubles{cause="file-damaged"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A file of the audit log is damaged on this node.
          runbook: Run `strongroom cluster status`, which names the file. See "A file is damaged" in troubleshooting.md.
      - alert: StrongroomLogsDiffer
        expr: max by (job) (strongroom_troubles{cause="logs-differ"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The nodes have different audit logs. Disks were rolled back, or a node is compromised.
          runbook: Erase no node. Run `strongroom cluster status`, which names the cause. See "After a snapshot rollback" in backup.md. Otherwise, see "Two histories" in incidents.md.
      - alert: StrongroomBackupsDiffer
        expr: max by (job) (strongroom_troubles{cause="backups-differ"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The backups are from another history of this cluster. All disks were rolled back, or a restored copy runs too.
          runbook: Delete no backup. Run `strongroom cluster status`, which names the fix. See "After a snapshot rollback" in backup.md.
      - alert: StrongroomRestoreConflict
        expr: max by (job) (strongroom_troubles{cause="restore-conflict"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A restored cluster and the original both run, so a code may work in both.
          runbook: Switch one of them off. See "Old nodes stop by themselves" in disaster-recovery.md.
      - alert: StrongroomEpochsDiffer
        expr: count by (job) (count_values by (job) ("restore", strongroom_restore_timestamp_seconds and on (job, instance) strongroom_ready{check="quorum"} == 1)) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Nodes of different restores serve, so a code may work twice.
          runbook: Switch off the nodes that you have given up. See "Old nodes stop by themselves" in disaster-recovery.md.
      - alert: StrongroomCertificateExpired
        expr: max by (job, instance) (strongroom_troubles{cause="certificate-ends", severity="critical"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The certificate of the node has expired, so clients reject it.
          runbook: Check the clock of the node. Its log says why it has not renewed its certificate.
      - alert: StrongroomRotationUnfinished
        expr: max by (job) (strongroom_troubles{cause="rotation-unfinished"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A key rotation isn't finished, so old keys still count.
          runbook: Run `strongroom cluster status`, which names the next step. See "Rotate all keys" in rotation.md.
      # Clients get a new root with their daily renewal.
      - alert: StrongroomRootsOutdated
        expr: max by (job) (strongroom_troubles{cause="roots-outdated"}) > 0
        for: 2d
        labels: {severity: warning}
        annotations:
          summary: After a key rotation, a client or an operator lacks the new root, or still trusts the old one.
          runbook: Run `strongroom cluster status`, which names each one. See "Rotate all keys" in rotation.md.
      - alert: StrongroomSecretsExposed
        expr: max by (job) (strongroom_troubles{cause="secrets-exposed"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Credentials or webhook secrets from a stolen node are still in use.
          runbook: Run `strongroom cluster status`, which names the tenants. See "A node was stolen" in incidents.md.
      - alert: StrongroomClockOff
        expr: abs(strongroom_clock_offset_seconds) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A node whose clock is off by a second stops answering.
          runbook: If this node's clock is wrong, correct it. If all clocks are right, run `strongroom clock` on one node, or type `clock` at the image's console. See "Clocks" in troubleshooting.md.
      - alert: StrongroomClockSteps
        expr: min by (job) (abs(strongroom_clock_steps_seconds)) > 90
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The steps of all clocks add up to more than 90 seconds. Beyond 2 minutes, the nodes stop answering.
          runbook: Check the time server. See "Clocks" in troubleshooting.md.
      - alert: StrongroomMachineFault
        expr: max by (job, instance) (strongroom_troubles{cause="machine-fault"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node that boots the image has lost its time server, a network card or a link.
          runbook: Run `strongroom cluster status`, which names the fault. See "Machine faults" in image-console.md.
      - alert: StrongroomUpkeepFails
        expr: max by (job, instance) (strongroom_troubles{cause="upkeep-fails"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A background task of a node keeps failing or hangs, such as storing a new wrapping key.
          runbook: Run `strongroom cluster status`, which names the task and the error.
      - alert: StrongroomLogUnsigned
        expr: strongroom_log_signed_entries < strongroom_log_entries and changes(strongroom_log_signed_entries[1m]) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: New entries of the audit log get no checkpoint.
          runbook: Most nodes must sign. Look for nodes that are down, or that have no module.
      - alert: StrongroomDiskLow
        expr: max by (job, instance) (strongroom_troubles{cause="disk-low"}) > 0 or strongroom_disk_free_bytes < 0.1 * strongroom_disk_size_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk has less than 10 % free, or the log fills it within 30 days. A node with a full disk stops.
          runbook: Make the disk larger, or see "Audit log retention" in retention.md.
      - alert: StrongroomDiskFull
        expr: max by (job, instance) (strongroom_troubles{cause="disk-low", severity="critical"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node is about to stop verifying codes, or has stopped. If the log has filled the disk, the other nodes follow soon.
          runbook: See "A disk is full" in troubleshooting.md.
      - alert: StrongroomDiskFills
        expr: predict_linear(strongroom_disk_free_bytes[3d], 21 * 86400) < 0 and strongroom_disk_free_bytes offset 1d
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: At the rate of the last three days, the disk is full within three weeks.
          runbook: Find what grows with `du -xh` on the node. If it is the log, or the node boots the image, see "Audit log retention" in retention.md.
      - alert: StrongroomNoBackups
        expr: max by (job) (strongroom_backup_scheduled) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No node makes backups.
          runbook: See "Make backups" in backup.md.
      - alert: StrongroomBackupFailed
        expr: strongroom_backup_failed == 1
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: Backups need attention.
          runbook: Run `strongroom cluster status`. It says why.
      - alert: StrongroomBackupOld
        expr: min by (job) (strongroom_backup_age_seconds) > 2 * 86400
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: No node knows a backup of the last two days.
          runbook: See "Make backups" in backup.md. Meanwhile, run `strongroom backup make FILE`. That doesn't end this alert.
      - alert: StrongroomRecoveryFails
        expr: min by (job) (strongroom_recovery_verdict{verdict="no"}) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: The last recovery drill has failed, or no usable backup is known.
          runbook: Run `strongroom cluster status`, which names the next step. See "Test a restore" in backup.md.
      - alert: StrongroomRecoveryNotProved
        expr: max by (job) (strongroom_recovery_verdict{verdict="not proved"}) == 1
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: A restore is not proved. The drill or the newest backup is missing or outdated.
          runbook: See "Test a restore" in backup.md.
      - alert: StrongroomRecoveryAtRisk
        expr: max by (job, cause) (strongroom_recovery_risks) > 0
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: "A recovery is at risk: {{ $labels.cause }}."
          runbook: Run `strongroom cluster status`. Its lines about the recovery say what to do.
      - alert: StrongroomCertificateEnds
        expr: strongroom_certificate_left_seconds < 90 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The certificate of the node expires within 90 days, or has expired.
          runbook: Check the clock of the node. Its log says why it has not renewed its certificate.
      - alert: StrongroomAuthorityEnds
        expr: max by (job) (strongroom_troubles{cause="authority-ends"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The first CA certificate expires within 90 days. Nodes and Go clients need no help.
          runbook: Run `strongroom client renew` for each client whose authority.pem has only one certificate.
      - alert: StrongroomSealAtRisk
        expr: max by (job, instance) (strongroom_troubles{cause="seal-at-risk"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An update has changed a node's Secure Boot state, so its sealed PIN may not open at the next boot.
          runbook: Reboot one node at a time, with your copy of its PIN at hand. See "Seal the PIN" in hardening.md.
      - alert: StrongroomClientKeyEnds
        expr: max by (job) (strongroom_troubles{cause="client-key-ends"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A client has not renewed its key in time.
          runbook: Find it with `strongroom cluster status`. Run `strongroom client renew` on its machine, or suspend it.
      - alert: StrongroomClientAdmissionEnds
        expr: max by (job) (strongroom_troubles{cause="client-admission-ends"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The admission of a client expires within three weeks.
          runbook: Find it with `strongroom cluster status`. Run `strongroom client extend --ending`, or suspend it.
      - alert: StrongroomArchiveBehind
        expr: max by (job) (strongroom_troubles{cause="archive-behind"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: An archiver has not run in time.
          runbook: Find it with `strongroom cluster status`. See "Schedule the archiver" in archive.md.
      - alert: StrongroomKeeperBehind
        expr: max by (job) (strongroom_troubles{cause="keeper-behind"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A keeper has not signed for its copy of the log in three days.
          runbook: Find the cause with `strongroom cluster status`. See "If something changes" in retention.md.
      - alert: StrongroomKeeperCopy
        expr: max by (job) (strongroom_troubles{cause="keeper-copy"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A keeper's copy of the audit log is incomplete, damaged, or shared with another keeper.
          runbook: Run `strongroom cluster status`, which names the keeper. See "Repair a copy" in retention.md.
      - alert: StrongroomDeletionStalled
        expr: max by (job) (strongroom_troubles{cause="deletion-stalled"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Old entries of the log are not being deleted.
          runbook: Find the cause with `strongroom cluster status`. See "If something changes" in retention.md.
      - alert: StrongroomWitnessFails
        expr: max by (job) (strongroom_troubles{cause="witness-fails"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A witness doesn't cosign the log, or doesn't know next year's log.
          runbook: Run `strongroom cluster status`. It names the witness. See "New Year" in witnesses.md.
      - alert: StrongroomGuessing
        expr: max by (job) (strongroom_guessed_tenants) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An attacker may be guessing codes on many accounts.
          runbook: Find the front-end with `strongroom log entries --outcome wrong`. Block the attacker there.
      - alert: StrongroomAccountsLocked
        expr: max by (job) (strongroom_locked_accounts) >= 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Ten or more users are locked out. An attacker may know their passwords.
          runbook: Find the front-end with `strongroom log entries --outcome locked`, and tell its owners.
      - alert: StrongroomHandshakesRefused
        expr: rate(strongroom_api_refused_handshakes_total[5m]) + rate(strongroom_raft_refused_handshakes_total[5m]) > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: TLS handshakes keep failing.
          runbook: Look for a client with a wrong authority.pem, a removed node that still runs, or a hole in the firewall.
      - alert: StrongroomNoticesWait
        expr: min by (job) (strongroom_notices_oldest_seconds) > 15 or max by (job) (increase(strongroom_notices_lost_total[30m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A webhook does not answer. Users get no notices, or no codes by phone.
          runbook: Run `strongroom cluster status`, which names the step that fails.
      - alert: StrongroomConnectorCertificateEnds
        expr: strongroom_connector_certificate_left_seconds < 14 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A connector's TLS certificate expires within 14 days. Its connections will then fail.
          runbook: Renew the file that the label `setting` names. After renewing `syslog_certificate`, restart the connector.
      - alert: StrongroomConnectorNotReady
        expr: strongroom_connector_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A connector does not work. The label `check` names what has failed.
          runbook: Read `journalctl -u 'strongroom-connect@*'` on its machine. See "Connectors" in monitoring.md.
      - alert: StrongroomConnectorTaskFails
        expr: strongroom_connector_task_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A connector hangs or fails at {{ $labels.task }}. Sign-ins don't wait for that."
          runbook: Read `journalctl -u 'strongroom-connect@*'` on its machine. If that hangs or has no new lines, restart systemd-journald.
      - alert: StrongroomConnectorClockOff
        expr: abs(strongroom_connector_clock_offset_seconds) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A connector's clock differs from the nodes' by more than ten seconds. Applications may reject its sign-ins.
          runbook: Repair NTP on its machine.
      - alert: StrongroomConnectorNodesStale
        expr: strongroom_connector_stale_nodes > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A connector lists addresses that no longer lead to a node. It stops working when the others fail.
          runbook: Run the connector's `check`, which names the current addresses. See "Replace a node" in nodes.md.
      - alert: StrongroomApplicationClosed
        expr: strongroom_connector_application_closed > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The policy or the access rules let nobody sign in to the application in the label `application`.
          runbook: Run the connector's `check`, which names the setting or the rule. Change that, or remove the application.
      - alert: StrongroomConnectorDown
        expr: up{job=~"connectors-strongroom.*"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A connector does not answer.
          runbook: Read `journalctl -u 'strongroom-connect@*'` on its machine.
      - alert: StrongroomDirectoryServerDown
        expr: strongroom_connector_directory_server_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A directory server does not answer a connector, or too slowly. The label `server` is its place in `urls`.
          runbook: Run the connector's `check`. See "When a server fails" in directory.md.
      - alert: StrongroomGroupMissing
        expr: strongroom_connector_group_missing > 0 or on (job, instance) strongroom_connector_missing_groups > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Users may be denied, because a group is missing from the directory. {{ $labels.group }} {{ $labels.setting }}
          runbook: Restore the group, or replace or remove it in that rule or setting. See "A missing group" in rules.md.
      - alert: StrongroomGroupOutdated
        expr: strongroom_connector_outdated_groups > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A group was renamed, or deleted while empty. This connector copes, but new servers and PAM may not.
          runbook: Update the rule or setting that the connector's `check` names. See "A missing group" in rules.md.
      - alert: StrongroomGroupUnreadable
        expr: strongroom_connector_unreadable_groups > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A connector sees no members of a group, so its rule or setting restricts everybody.
          runbook: Run the connector's `check`. Let `bind_dn` read the members of the group that it names. See "A group without visible members" in rules.md.
      - alert: StrongroomGroupNearlyEmpty
        expr: strongroom_connector_nearly_empty_groups > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A group whose member list is hidden has one visible member. When they leave, its rule or setting restricts everybody.
          runbook: Let `bind_dn` read the members of the group that the connector's `check` names. See "A group without visible members" in rules.md.
      - alert: StrongroomPushesFail
        expr: |
          sum by (job, instance) (increase(strongroom_portal_pushes_total{outcome!~"sent|gone"}[30m])) >= 3
            > sum by (job, instance) (increase(strongroom_portal_pushes_total{outcome="sent"}[30m]))
        labels: {severity: warning}
        annotations:
          summary: Push notifications fail. Users have to open the app themselves.
          runbook: Read `journalctl -u strongroom-connect@portal`. See "Push notifications don't arrive" in devices.md.
      - alert: StrongroomLogoutsFail
        expr: max by (job, client) (strongroom_portal_logout_wait_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: A back-channel logout has waited for over ten minutes, so a suspended user may still be signed in to the application.
          runbook: Read `journalctl -u strongroom-connect@portal`. See "Back-channel logout" in sso.md.
      - alert: StrongroomSMSLimitReached
        expr: increase(strongroom_sms_messages_total{outcome="total_limit"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The SMS connector has reached total_per_hour. Codes by phone come late or not at all.
          runbook: Look for fraud in `journalctl -u strongroom-connect@sms`, or raise the limit. See "Limit SMS pumping and toll fraud" in sms.md.
      - alert: StrongroomSyncFails
        expr: strongroom_directory_troubles{kind="run-fails"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Directory sync fails. Departed users keep their access where a connector has no directory.
          runbook: Run `strongroom connect directory run --dry-run`, which says why. See "If the sync stops" in directory-sync.md.
      - alert: StrongroomMassDeparture
        expr: strongroom_directory_troubles{kind="mass-departure"} > 0
        labels: {severity: critical}
        annotations:
          summary: Many users have vanished from the directory's group, so directory sync waits before it offboards them.
          runbook: List them with `strongroom connect directory run --dry-run`. If they have left, run `strongroom connect directory run --allow-departures {{ $value }}`.
      - alert: StrongroomPersonHasTwoAccounts
        expr: strongroom_directory_troubles{kind="two-accounts"} > 0
        labels: {severity: critical}
        annotations:
          summary: A user has two accounts, and can't sign in until officers decide. An enroller's key may be stolen.
          runbook: Run `strongroom connect directory list`. See "Link existing accounts" in directory-sync.md.
      - alert: StrongroomAccountsUnlinked
        expr: strongroom_directory_troubles{kind="unlinked"} > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: Some users' accounts have no id, so they stay open if these users are deleted or leave the group.
          runbook: Run `strongroom connect directory list`. See "Link existing accounts" in directory-sync.md.
      - alert: StrongroomLeaversUnconfirmed
        expr: strongroom_directory_troubles{kind="unconfirmed-leavers"} > 0
        labels: {severity: warning}
        annotations:
          summary: Accounts with the names of disabled users still work, because they may be service accounts.
          runbook: List them with `strongroom connect directory run --dry-run`. Put service accounts into exempt_accounts, and give the number of the rest to `--allow-matches`.
      - alert: StrongroomInvitationsWait
        expr: max without (kind) (strongroom_directory_troubles{kind=~"mail-fails|uninvited"}) > 0
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: New users get no invitation.
          runbook: Read `journalctl -u strongroom-connect@directory`. See "Onboarding and invitations" in directory-sync.md.
