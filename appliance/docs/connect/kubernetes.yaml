# A sign-in service with the agent as its sidecar, and the job that renews their key. See "Kubernetes" in agent.md.
# It needs Kubernetes 1.29 or later, for the sidecar.
# The image "strongroom" is the release's: see platforms.md. Its kubectl sends only one PUT of a v1 Secret, so its version needn't match the server's.
apiVersion: v1
kind: ConfigMap
metadata:
  name: strongroom
data:
  agent.toml: |
    nodes = ["n1.strongroom.example:7300", "n2.strongroom.example:7300", "n3.strongroom.example:7300"]
    credentials = "/mnt/key"
    renew = false
    socket = "/run/strongroom-agent/agent.sock"
    metrics_listen = "0.0.0.0:7319"
  renewer.toml: |
    nodes = ["n1.strongroom.example:7300", "n2.strongroom.example:7300", "n3.strongroom.example:7300"]
    credentials = "/tmp/key"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sign-in
spec:
  replicas: 3
  selector:
    matchLabels: {app: sign-in}
  template:
    metadata:
      labels: {app: sign-in}
    spec:
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 7300 # the group of the key and of the socket
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: agent
          restartPolicy: Always # a sidecar: it starts before the service, and stops after it
          image: registry.example.com/strongroom
          command: [strongroom, connect, agent, --config, /mnt/config/agent.toml]
          startupProbe:
            httpGet: {path: /livez, port: 7319}
            periodSeconds: 1
            failureThreshold: 30
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            runAsUser: 7300
            runAsGroup: 7300
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /mnt/config, readOnly: true}
            - {name: key, mountPath: /mnt/key, readOnly: true} # with subPath, it would get no new keys
            - {name: socket, mountPath: /run/strongroom-agent}
      containers:
        - name: sign-in
          image: registry.example.com/sign-in
          volumeMounts:
            - {name: socket, mountPath: /run/strongroom-agent, readOnly: true}
      volumes:
        - {name: config, configMap: {name: strongroom}}
        - {name: key, secret: {secretName: strongroom-key, defaultMode: 288}} # 0440
        - {name: socket, emptyDir: {medium: Memory}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: strongroom-renewer
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 600
      backoffLimit: 2
      template:
        spec:
          serviceAccountName: strongroom-renewer
          restartPolicy: Never # each try begins with the published files
          securityContext:
            runAsUser: 7300
            runAsGroup: 7300
            runAsNonRoot: true
            fsGroup: 7300
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: renewer
              image: registry.example.com/strongroom
              command: [sh, -ec]
              args:
                - |
                  mkdir /tmp/key
                  cp /mnt/key/* /tmp/key
                  strongroom client renew --shared --client-config /mnt/config/renewer.toml
                  kubectl create secret generic strongroom-key --from-file=/tmp/key --dry-run=client -o json >/tmp/secret.json
                  kubectl replace --raw "/api/v1/namespaces/$NAMESPACE/secrets/strongroom-key" -f /tmp/secret.json
              env:
                - {name: HOME, value: /tmp}
                - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
              securityContext:
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: config, mountPath: /mnt/config, readOnly: true}
                - {name: key, mountPath: /mnt/key, readOnly: true}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: config, configMap: {name: strongroom}}
            - {name: key, secret: {secretName: strongroom-key, defaultMode: 288}}
            - {name: tmp, emptyDir: {medium: Memory}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: strongroom-renewer
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: strongroom-renewer
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [strongroom-key]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: strongroom-renewer
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: strongroom-renewer}
subjects:
  - {kind: ServiceAccount, name: strongroom-renewer}
