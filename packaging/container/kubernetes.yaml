# Two independent name servers with zones from a ConfigMap; see docs/install.md.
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
  # After a change: kubectl rollout restart deployment/geodns
  geodns.yaml: |
    listen: ["0.0.0.0:5353"]
    http: 0.0.0.0:8053
    zones: /zones
    control: /var/lib/geodns/control.sock
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: geodns
spec:
  replicas: 2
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
          ports:
            - {name: dns-udp, containerPort: 5353, protocol: UDP}
            - {name: dns-tcp, containerPort: 5353}
            - {name: http, containerPort: 8053}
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
            - {name: state, mountPath: /var/lib/geodns}
      volumes:
        - {name: config, configMap: {name: geodns-config}}
        - {name: zones, configMap: {name: geodns-zones}}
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: geodns
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: geodns}
