# For `promtool test rules`. It checks thresholds and times. TestEachAlertFires makes the faults on real nodes.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: all is well for four hours, and then all is wrong
    interval: 1m
    input_series:
      - {series: 'up{job="strongroom", instance="n1"}', values: '1x240 0x240'}
      - {series: 'strongroom_ready{job="strongroom", instance="n1", check="quorum"}', values: '1x240 0x240'}
      - {series: 'strongroom_raft_members{job="strongroom", instance="n1"}', values: '3x240 2x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="module-slow"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="link-cut"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="link-slow"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="webhook-blocked"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="disk-slow"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_task_failing{job="connectors-strongroom", instance="c2", task="writing its own log"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_clock_offset_seconds{job="connectors-strongroom", instance="c2"}', values: '9x240 -11x240'}
      - {series: 'strongroom_connector_stale_nodes{job="connectors-strongroom", instance="c2"}', values: '0x240 1x240'}
      - {series: 'strongroom_clock_offset_seconds{job="strongroom", instance="n1"}', values: '0.4x240 -0.6x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="machine-fault", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="upkeep-fails", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_clock_steps_seconds{job="strongroom", instance="n1"}', values: '80x240 -100x240'}
      - {series: 'strongroom_log_entries{job="strongroom", instance="n1"}', values: '7x240 8x240'}
      - {series: 'strongroom_log_signed_entries{job="strongroom", instance="n1"}', values: '7x240 7x240'}
      - {series: 'strongroom_disk_free_bytes{job="strongroom", instance="n1"}', values: '11x240 9x240'}
      - {series: 'strongroom_disk_size_bytes{job="strongroom", instance="n1"}', values: '100x240 100x240'}
      - {series: 'strongroom_backup_failed{job="strongroom", instance="n1"}', values: '0x240 1x240'}
      - {series: 'strongroom_backup_age_seconds{job="strongroom", instance="n1"}', values: '170000x240 180000x240'}
      - {series: 'strongroom_certificate_left_seconds{job="strongroom", instance="n1"}', values: '8000000x240 7000000x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="client-key-ends", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="client-admission-ends", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="clients-refused", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="authority-ends", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="archive-behind", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="keeper-behind", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="deletion-stalled", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="witness-fails", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="node-is-safe", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="rotation-unfinished", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="file-damaged", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="logs-differ", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="backups-differ", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="restore-conflict", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="certificate-ends", severity="critical"}', values: '0x240 1x240'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="keeper-copy", severity="warning"}', values: '0x240 1x240'}
      - {series: 'strongroom_recovery_verdict{job="strongroom", instance="n1", verdict="no"}', values: '0x240 1x240'}
      - {series: 'strongroom_recovery_verdict{job="strongroom", instance="n2", verdict="not proved"}', values: '0x240 1x240'}
      - {series: 'strongroom_recovery_risks{job="strongroom", instance="n1", cause="no-second-safe"}', values: '0x240 1x240'}
      - {series: 'strongroom_backup_scheduled{job="strongroom", instance="n1"}', values: '1x240 0x240'}
      - {series: 'strongroom_connector_application_closed{job="connectors-strongroom", instance="c2", application="vpn"}', values: '0x240 1x240'}
      - {series: 'up{job="connectors-strongroom", instance="c1"}', values: '1x240 0x240'}
      - {series: 'strongroom_connector_directory_server_up{job="connectors-strongroom", instance="c2", server="1"}', values: '1x240 0x240'}
      - {series: 'strongroom_connector_missing_groups{job="connectors-strongroom", instance="c2"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_unreadable_groups{job="connectors-strongroom", instance="c2"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_certificate_left_seconds{job="connectors-strongroom", instance="c2"}', values: '2000000x240 1000000x240'}
      - {series: 'strongroom_connector_outdated_groups{job="connectors-strongroom", instance="c2"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_nearly_empty_groups{job="connectors-strongroom", instance="c2"}', values: '0x240 1x240'}
      - {series: 'strongroom_connector_ready{job="connectors-strongroom", instance="c2", check="key"}', values: '1x240 0x240'}
      - {series: 'strongroom_sms_messages_total{job="connectors-strongroom", instance="c3", outcome="total_limit"}', values: '0x240 0+1x240'}
      - {series: 'strongroom_guessed_tenants{job="strongroom", instance="n1"}', values: '0x240 1x240'}
      - {series: 'strongroom_locked_accounts{job="strongroom", instance="n1"}', values: '9x240 10x240'}
      - {series: 'strongroom_notices_oldest_seconds{job="strongroom", instance="n1"}', values: '2x240 60x240'}
      - {series: 'strongroom_raft_refused_handshakes_total{job="strongroom", instance="n1"}', values: '0x240 0x240'}
      - {series: 'strongroom_api_refused_handshakes_total{job="strongroom", instance="n1"}', values: '0+1x240 240+60x240'}
      - {series: 'strongroom_api_requests_total{job="strongroom", instance="n1", route="POST /v1/accounts/{account}/verifications", outcome="accepted"}', values: '0+100x240 24000+100x240'}
      - {series: 'strongroom_api_requests_total{job="strongroom", instance="n1", route="POST /v1/accounts/{account}/verifications", outcome="unavailable"}', values: '0+1x240 240+10x240'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8h
        exp_samples:
          - {labels: '{alertname="StrongroomNoQuorum"}', value: 1}
          - {labels: '{alertname="StrongroomApplicationClosed"}', value: 1}
          - {labels: '{alertname="StrongroomRequestsFail"}', value: 1}
          - {labels: '{alertname="StrongroomNodeDown"}', value: 1}
          - {labels: '{alertname="StrongroomTooFewNodes"}', value: 1}
          - {labels: '{alertname="StrongroomNodeNotReady"}', value: 1}
          - {labels: '{alertname="StrongroomModuleSlow"}', value: 1}
          - {labels: '{alertname="StrongroomClockOff"}', value: 1}
          - {labels: '{alertname="StrongroomLinkCut"}', value: 1}
          - {labels: '{alertname="StrongroomLinkSlow"}', value: 1}
          - {labels: '{alertname="StrongroomWebhookBlocked"}', value: 1}
          - {labels: '{alertname="StrongroomDiskSlow"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorTaskFails"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorClockOff"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorNodesStale"}', value: 1}
          - {labels: '{alertname="StrongroomClockSteps"}', value: 1}
          - {labels: '{alertname="StrongroomMachineFault"}', value: 1}
          - {labels: '{alertname="StrongroomUpkeepFails"}', value: 1}
          - {labels: '{alertname="StrongroomLogUnsigned"}', value: 1}
          - {labels: '{alertname="StrongroomDiskLow"}', value: 1}
          - {labels: '{alertname="StrongroomBackupFailed"}', value: 1}
          - {labels: '{alertname="StrongroomBackupOld"}', value: 1}
          - {labels: '{alertname="StrongroomCertificateEnds"}', value: 1}
          - {labels: '{alertname="StrongroomClientKeyEnds"}', value: 1}
          - {labels: '{alertname="StrongroomClientAdmissionEnds"}', value: 1}
          - {labels: '{alertname="StrongroomGuessing"}', value: 1}
          - {labels: '{alertname="StrongroomAccountsLocked"}', value: 1}
          - {labels: '{alertname="StrongroomHandshakesRefused"}', value: 1}
          - {labels: '{alertname="StrongroomNoticesWait"}', value: 1}
          - {labels: '{alertname="StrongroomClientsRefused"}', value: 1}
          - {labels: '{alertname="StrongroomAuthorityEnds"}', value: 1}
          - {labels: '{alertname="StrongroomArchiveBehind"}', value: 1}
          - {labels: '{alertname="StrongroomKeeperBehind"}', value: 1}
          - {labels: '{alertname="StrongroomDeletionStalled"}', value: 1}
          - {labels: '{alertname="StrongroomWitnessFails"}', value: 1}
          - {labels: '{alertname="StrongroomNodeIsSafe"}', value: 1}
          - {labels: '{alertname="StrongroomRotationUnfinished"}', value: 1}
          - {labels: '{alertname="StrongroomFileDamaged"}', value: 1}
          - {labels: '{alertname="StrongroomLogsDiffer"}', value: 1}
          - {labels: '{alertname="StrongroomBackupsDiffer"}', value: 1}
          - {labels: '{alertname="StrongroomRestoreConflict"}', value: 1}
          - {labels: '{alertname="StrongroomCertificateExpired"}', value: 1}
          - {labels: '{alertname="StrongroomKeeperCopy"}', value: 1}
          - {labels: '{alertname="StrongroomNoBackups"}', value: 1}
          - {labels: '{alertname="StrongroomRecoveryFails"}', value: 1}
          - {labels: '{alertname="StrongroomRecoveryNotProved"}', value: 1}
          - {labels: '{alertname="StrongroomRecoveryAtRisk"}', value: 1}
          - {labels: '{alertname="StrongroomDirectoryServerDown"}', value: 1}
          - {labels: '{alertname="StrongroomGroupMissing"}', value: 1}
          - {labels: '{alertname="StrongroomGroupUnreadable"}', value: 1}
          - {labels: '{alertname="StrongroomGroupNearlyEmpty"}', value: 1}
          - {labels: '{alertname="StrongroomGroupOutdated"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorCertificateEnds"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorDown"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorNotReady"}', value: 1}
          - {labels: '{alertname="StrongroomSMSLimitReached"}', value: 1}

  - name: most pushes fail at one portal, and a few at another
    interval: 1m
    input_series:
      - {series: 'strongroom_portal_pushes_total{job="connectors-strongroom", instance="cut-off", outcome="sent"}', values: '7x30'}
      - {series: 'strongroom_portal_pushes_total{job="connectors-strongroom", instance="cut-off", outcome="unreachable"}', values: '0+1x30'}
      - {series: 'strongroom_portal_pushes_total{job="connectors-strongroom", instance="fine", outcome="sent"}', values: '0+9x30'}
      - {series: 'strongroom_portal_pushes_total{job="connectors-strongroom", instance="fine", outcome="busy"}', values: '0+1x30'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname="StrongroomPushesFail"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="StrongroomPushesFail", instance="cut-off"}', value: 1}

  - name: an old node matters once it has a quorum
    interval: 1m
    input_series:
      - {series: 'strongroom_restore_timestamp_seconds{job="strongroom", instance="old"}', values: '0x20'}
      - {series: 'strongroom_restore_timestamp_seconds{job="strongroom", instance="new"}', values: '1800000000x20'}
      - {series: 'strongroom_ready{job="strongroom", instance="old", check="quorum"}', values: '0x10 1x10'}
      - {series: 'strongroom_ready{job="strongroom", instance="new", check="quorum"}', values: '1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="StrongroomEpochsDiffer"})
        eval_time: 10m
        exp_samples: []
      - expr: count(ALERTS{alertname="StrongroomEpochsDiffer", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]

  - name: one logout waits while others are accepted, and only repeats fail at another application
    interval: 1m
    input_series:
      - {series: 'strongroom_portal_logout_wait_seconds{client="wiki"}', values: '0+60x30'}
      - {series: 'strongroom_portal_logouts_total{client="wiki", outcome="accepted"}', values: '0+1x30'}
      - {series: 'strongroom_portal_logout_wait_seconds{client="git"}', values: '0x30'}
      - {series: 'strongroom_portal_logouts_total{client="git", outcome="unreachable"}', values: '0+1x30'}
    promql_expr_test:
      - expr: count by (client) (ALERTS{alertstate="firing", alertname="StrongroomLogoutsFail"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (client) (ALERTS{alertstate="firing", alertname="StrongroomLogoutsFail"})
        eval_time: 11m
        exp_samples: [{labels: '{client="wiki"}', value: 1}]

  - name: a restart wakes nobody
    interval: 1m
    input_series:
      - {series: 'up{job="strongroom", instance="n1"}', values: '1 0 0 0 1 1 1'}
      - {series: 'up{job="strongroom", instance="n2"}', values: '1x6'}
      - {series: 'strongroom_ready{job="strongroom", instance="n1", check="keys"}', values: '1 stale _ _ 0 1 1'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []

  - name: a busy log is always some entries ahead of its checkpoint
    interval: 15s
    input_series:
      - {series: 'strongroom_log_entries{job="strongroom", instance="n1"}', values: '50+900x60'}
      - {series: 'strongroom_log_signed_entries{job="strongroom", instance="n1"}', values: '0+900x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: notices were dropped
    interval: 1m
    input_series:
      - {series: 'strongroom_notices_lost_total{job="strongroom", instance="n1"}', values: '0 0 4x10'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="StrongroomNoticesWait"}', value: 1}

  - name: only a node that is ready is believed that sign-ins have stopped
    interval: 1m
    input_series:
      - {series: 'strongroom_ready{job="strongroom", instance="n1", check="clock"}', values: '0x10 1x10'}
      - {series: 'strongroom_ready{job="strongroom", instance="n2", check="clock"}', values: '1x21'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="client-expired", severity="critical"}', values: '1x21'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="codes-undelivered", severity="critical"}', values: '1x21'}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="StrongroomNodeNotReady", severity="warning"}', value: 1}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="StrongroomClientExpired", severity="critical"}', value: 1}
          - {labels: '{alertname="StrongroomCodesUndelivered", severity="critical"}', value: 1}

  - name: a scanner pages nobody, and hides no failures
    interval: 1m
    input_series:
      - {series: 'strongroom_troubles{job="strongroom", cause="clients-refused", severity="warning"}', values: '1x40'}
      - {series: 'strongroom_api_requests_total{job="strongroom", route="POST /verifications", outcome="unknown-client"}', values: '0+900x40'}
      - {series: 'strongroom_api_requests_total{job="strongroom", route="POST /verifications", outcome="accepted"}', values: '0+5x40'}
      - {series: 'strongroom_api_requests_total{job="strongroom", route="POST /verifications", outcome="unavailable"}', values: '0x20 1+1x19'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="StrongroomRequestsFail"}', value: 1}

  - name: there is a quorum, and no node is ready
    interval: 1m
    input_series:
      - {series: 'strongroom_ready{job="strongroom", instance="n1", check="clock"}', values: '0x5'}
      - {series: 'strongroom_ready{job="strongroom", instance="n1", check="quorum"}', values: '1x5'}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="StrongroomNodeNotReady", severity="warning"}', value: 1}
          - {labels: '{alertname="StrongroomNoNodeReady", severity="critical"}', value: 1}

  - name: slow answers, a node that keeps restarting, and a full disk; two restarts and a few slow answers page nobody
    interval: 1m
    input_series:
      - {series: 'strongroom_api_request_seconds_count{job="strongroom", route="POST /v1/accounts/{account}/verifications"}', values: '0+100x120'}
      - {series: 'strongroom_api_request_seconds_bucket{job="strongroom", route="POST /v1/accounts/{account}/verifications", le="2.5"}', values: '0+95x59 5700+80x60'}
      - {series: 'process_start_time_seconds{job="strongroom", instance="n1"}', values: '1x39 2x9 3x9 4+1x60'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="disk-low", severity="critical"}', values: '0x60 1x60'}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 59m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="StrongroomVerificationsSlow", severity="critical"}', value: 1}
          - {labels: '{alertname="StrongroomNodeRestarts", severity="warning"}', value: 1}
          - {labels: '{alertname="StrongroomDiskFull", severity="critical"}', value: 1}
          - {labels: '{alertname="StrongroomDiskLow", severity="warning"}', value: 1}

  - name: a node joins, all restart, and later the leader keeps changing
    interval: 1m
    input_series:
      - {series: 'strongroom_raft_term{job="strongroom", instance="n1"}', values: '50x9 51+1x6 57x19 59+2x20'}
      - {series: 'strongroom_raft_term{job="strongroom", instance="n2"}', values: '0x9 51+1x6 57x19 59+2x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="StrongroomManyElections"}', value: 1}

  - name: other files fill the disk within 20 days
    interval: 5m
    input_series:
      - {series: 'strongroom_disk_free_bytes{job="strongroom", instance="n1"}', values: '6200-1x400'}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 23h
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 31h
        exp_samples:
          - {labels: '{alertname="StrongroomDiskFills", severity="warning"}', value: 1}

  - name: one failed synchronisation pages nobody, and a mass departure does at once
    interval: 1m
    input_series:
      - {series: 'strongroom_directory_troubles{instance="a", kind="run-fails"}', values: '1x5 0x5 1x200'}
      - {series: 'strongroom_directory_troubles{instance="b", kind="mass-departure"}', values: '300x10 0x200'}
      - {series: 'strongroom_directory_troubles{instance="b", kind="two-accounts"}', values: '0x20 1x190'}
      - {series: 'strongroom_directory_troubles{instance="b", kind="uninvited"}', values: '2x210'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="StrongroomMassDeparture"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 200m
        exp_samples:
          - {labels: '{alertname="StrongroomSyncFails"}', value: 1}
          - {labels: '{alertname="StrongroomPersonHasTwoAccounts"}', value: 1}
          - {labels: '{alertname="StrongroomInvitationsWait"}', value: 1}

  - name: accounts without a person's id page after a day
    interval: 1m
    input_series:
      - {series: 'strongroom_directory_troubles{instance="a", kind="unlinked"}', values: '3x1500'}
    promql_expr_test:
      - expr: ALERTS{alertname="StrongroomAccountsUnlinked", alertstate="firing"}
        eval_time: 23h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="StrongroomAccountsUnlinked", alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="StrongroomAccountsUnlinked"}', value: 1}

  - name: a missing group is named, and reported once
    interval: 1m
    input_series:
      - {series: 'strongroom_connector_missing_groups{job="c", instance="c1"}', values: '1x5'}
      - {series: 'strongroom_connector_group_missing{job="c", instance="c1", group="cn=Blocked", setting="vpn: groups"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 5m
        alertname: StrongroomGroupMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: c, instance: c1, group: cn=Blocked, setting: 'vpn: groups'}
            exp_annotations:
              summary: 'Users may be denied, because a group is missing from the directory. cn=Blocked vpn: groups'
              runbook: Restore the group, or replace or remove it in that rule or setting. See "A missing group" in rules.md.
  - name: after a theft, clients get two days to follow the new root
    interval: 1m
    input_series:
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="roots-outdated"}', values: '1x2940'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="secrets-exposed"}', values: '1x1500 0x1440'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 24h
        exp_samples:
          - {labels: '{alertname="StrongroomSecretsExposed"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 49h
        exp_samples:
          - {labels: '{alertname="StrongroomRootsOutdated"}', value: 1}
  - name: an overloaded TPM names the client whose requests it refuses most, unless that is an import
    interval: 1m
    input_series:
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="module-overloaded"}', values: '0x10 1x20'}
      - {series: 'strongroom_module_refusals_total{job="strongroom", instance="n1", work="sign-in", client="verifier/vpn"}', values: '0+100x30'}
      - {series: 'strongroom_module_refusals_total{job="strongroom", instance="n1", work="sign-in", client="frontend/web"}', values: '0+1x30'}
      - {series: 'strongroom_module_refusals_total{job="strongroom", instance="n1", work="import", client="enroller/it"}', values: '0+999x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: StrongroomModuleOverloaded}
      - eval_time: 20m
        alertname: StrongroomModuleOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, job: strongroom, instance: n1}
            exp_annotations:
              summary: The node's TPM is overloaded, and refuses requests. Most come from verifier/vpn.
              runbook: Run `strongroom cluster status`, which names the client and its source. See "A TPM is overloaded" in troubleshooting.md.
  - name: connectors fail, a seal is at risk, and leavers wait; a node that isn't ready says nothing of connectors
    interval: 1m
    input_series:
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="service-down"}', values: '0x10 1x20'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="connector-fails"}', values: '0x10 1x20'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n1", cause="seal-at-risk"}', values: '0x10 1x20'}
      - {series: 'strongroom_directory_troubles{job="c", instance="c1", kind="unconfirmed-leavers"}', values: '0x10 3x20'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n2", cause="service-down"}', values: '1x30'}
      - {series: 'strongroom_troubles{job="strongroom", instance="n2", cause="connector-fails"}', values: '1x30'}
      - {series: 'strongroom_ready{job="strongroom", instance="n2", check="quorum"}', values: '0x30'}
    promql_expr_test:
      - expr: &four count by (alertname) (ALERTS{alertstate="firing", alertname=~"Strongroom(Service|ConnectorFails|Seal|LeaversU).*"})
        eval_time: 10m
        exp_samples: []
      - expr: *four
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="StrongroomServiceDown"}', value: 1}
          - {labels: '{alertname="StrongroomLeaversUnconfirmed"}', value: 1}
      - expr: *four
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="StrongroomServiceDown"}', value: 1}
          - {labels: '{alertname="StrongroomLeaversUnconfirmed"}', value: 1}
          - {labels: '{alertname="StrongroomConnectorFails"}', value: 1}
          - {labels: '{alertname="StrongroomSealAtRisk"}', value: 1}
