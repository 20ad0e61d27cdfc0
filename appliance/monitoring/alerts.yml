# Prometheus rules for Strongroom. Give each cluster a job of its own, whose name begins with "strongroom".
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
      - alert: StrongroomRequestsFail
        expr: sum by (job) (rate(strongroom_api_requests_total{route=~"POST .*/verifications", outcome=~"unavailable|unknown|overloaded|internal"}[5m]))
          > 0.05 * sum by (job) (rate(strongroom_api_requests_total{route=~"POST .*/verifications"}[5m]))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: More than 1 in 20 verifications get no decision.
          runbook: Run `strongroom cluster status`. The log of the nodes has a warning with the cause of each.
      - alert: StrongroomNodeDown
        expr: up{job=~"strongroom.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next failure can stop the cluster.
          runbook: Read `journalctl -u strongroom -u strongroom-module` on the node. It may wait for its module.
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
      - alert: StrongroomModuleSlow
        expr: strongroom_module_check_seconds > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: From 1.5 seconds on, the node stops using its module.
          runbook: Look at the load of the module, and at the network to it.
      - alert: StrongroomClockOff
        expr: abs(strongroom_clock_offset_seconds) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A node whose clock is off by a second stops answering.
          runbook: Repair NTP on the node, and then restart the node.
      - alert: StrongroomLogUnsigned
        expr: strongroom_log_signed_entries < strongroom_log_entries and changes(strongroom_log_signed_entries[1m]) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: New entries of the key-usage log get no checkpoint.
          runbook: Most nodes must sign. Look for nodes that are down, or that have no module.
      - alert: StrongroomDiskLow
        expr: strongroom_disk_free_bytes < 0.1 * strongroom_disk_size_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A node with a full disk stops.
          runbook: Make the disk larger, or see "Delete old entries" in audit.md.
      - alert: StrongroomBackupFailed
        expr: strongroom_backup_failed == 1
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: The node could not make its backup.
          runbook: Run `strongroom cluster status`. It says why.
      - alert: StrongroomBackupOld
        expr: min by (job) (strongroom_backup_age_seconds) > 2 * 86400
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: No node knows a backup of the last two days.
          runbook: See "Make backups" in backup.md. Meanwhile, run `strongroom backup make FILE`. That doesn't end this alert.
      - alert: StrongroomCertificateEnds
        expr: strongroom_certificate_left_seconds < 90 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A certificate of the node ends within 90 days.
          runbook: Check the clock of the node. Its log says why it has not renewed its certificate.
      - alert: StrongroomClientKeyEnds
        expr: min by (job) (strongroom_client_key_left_seconds) < 3 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A client has not renewed its key. It is refused within three days.
          runbook: Find it with `strongroom client list`. Run `strongroom client renew` on its machine, or suspend it.
      - alert: StrongroomClientAdmissionEnds
        expr: min by (job) (strongroom_client_admission_left_seconds) < 21 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The admission of a client ends within three weeks.
          runbook: Find it with `strongroom client list`. Admit it again, or suspend it.
      - alert: StrongroomGuessing
        expr: max by (job) (strongroom_guessed_tenants) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Somebody may be trying codes on many accounts.
          runbook: Find the front-end with `strongroom log entries --outcome wrong`. Block the attacker there.
      - alert: StrongroomAccountsLocked
        expr: max by (job) (strongroom_locked_accounts) >= 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Ten or more people are locked out. Somebody may know their passwords.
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
          summary: A webhook does not answer. People get no notices, or no codes by phone.
          runbook: The page Tenants of `strongroom console` names the webhook and the failure.
