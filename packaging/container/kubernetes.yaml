# A fleet of three name servers with zones from a ConfigMap; see docs/install.md. Create its key first:
#   geodns fleet keygen | kubectl create secret generic geodns-fleet --from-file=fleet.key=/dev/stdin
apiVersion: v1
kind: ConfigMap
metadata:
  name: geodns-zones
data:
  example.org.zone: |
    $TTL 3600
    @    SOA ns1 hostmaster 1 3600 600 1209600 60
    @    NS  ns1
    ns1  A   192.0.2.53
    www  A   192.0.2.10
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: geodns-config
data:
  # After a change: kubectl rollout restart statefulset/geodns
  geodns.yaml: |
    listen: ["0.0.0.0:5353"]
    http: 0.0.0.0:8053
    zones: /zones
    control: /var/lib/geodns/control.sock
    site: cluster # the pods have one vote together, which is their majority
    fleet:
      listen: 127.0.0.1:7946 # --fleet-address puts in the pod's address
      join: ["geodns-fleet:7946"]
      key-file: /run/secrets/geodns/fleet.key
---
# A pod keeps its name when it is replaced, so the fleet does not miss the old one.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: geodns
spec:
  replicas: 3 # two can outvote the third
  serviceName: geodns-fleet
  podManagementPolicy: Parallel
  minReadySeconds: 30 # time for the fleet to accept a pod's new address
  selector:
    matchLabels: {app.kubernetes.io/name: geodns}
  template:
    metadata:
      labels: {app.kubernetes.io/name: geodns}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
        sysctls:
          - {name: net.ipv4.ping_group_range, value: "65532 65532"} # for ICMP probes
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: geodns}
      containers:
        - name: geodns
          image: localhost/geodns # replace with the image in your registry
          imagePullPolicy: IfNotPresent
          args: [serve, --fleet-address, $(POD_IP)]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: dns-udp, containerPort: 5353, protocol: UDP}
            - {name: dns-tcp, containerPort: 5353}
            - {name: http, containerPort: 8053}
            - {name: fleet-udp, containerPort: 7946, protocol: UDP}
            - {name: fleet-tcp, containerPort: 7946}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          startupProbe:
            tcpSocket: {port: 5353}
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: 8053}
          # Not /readyz: one broken zone file would withdraw every pod.
          readinessProbe:
            httpGet: {path: /healthz, port: 8053}
          lifecycle:
            preStop:
              sleep: {seconds: 5} # keep answering until the Service has dropped this pod
          volumeMounts: # no subPath: such mounts are never updated
            - {name: config, mountPath: /etc/geodns, readOnly: true}
            - {name: zones, mountPath: /zones, readOnly: true}
            - {name: fleet, mountPath: /run/secrets/geodns, readOnly: true}
            - {name: state, mountPath: /var/lib/geodns}
      volumes:
        - {name: config, configMap: {name: geodns-config}}
        - {name: zones, configMap: {name: geodns-zones}}
        - {name: fleet, secret: {secretName: geodns-fleet, defaultMode: 288}} # 0440
        - {name: state, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: geodns
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # steering and rate limiting need the client's address
  selector: {app.kubernetes.io/name: geodns}
  ports:
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
---
# Its name resolves to the addresses of all pods, for fleet.join.
apiVersion: v1
kind: Service
metadata:
  name: geodns-fleet
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: geodns}
---
# Only the name servers may reach the fleet's port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: geodns
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: geodns}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5353, protocol: UDP}, {port: 5353}, {port: 8053}]
    - ports: [{port: 7946, protocol: UDP}, {port: 7946}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: geodns}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: geodns
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: geodns}
