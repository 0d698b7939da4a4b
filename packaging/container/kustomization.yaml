# kubernetes.yaml with zones from git instead of a ConfigMap; docs/containers.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [kubernetes.yaml]
images:
  - {name: localhost/geodns, newName: localhost/geodns} # set newName to the image in your registry
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: geodns
      spec:
        template:
          spec:
            terminationGracePeriodSeconds: 120 # lets git finish a checkout
            initContainers:
              # Root owns the volume itself, so the checkout is a directory in it.
              - name: clone
                image: localhost/geodns
                imagePullPolicy: IfNotPresent
                command:
                  - sh
                  - -ec
                  - |
                    [ ! -d /git/zones ] || exit 0
                    rm -rf /git/partial
                    git clone "$(cat /run/secrets/git/url)" /git/partial
                    mv /git/partial /git/zones
                securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
                volumeMounts:
                  - {name: checkout, mountPath: /git}
                  - {name: git, mountPath: /run/secrets/git, readOnly: true}
                  - {name: ca, mountPath: /usr/local/share/ca-certificates, readOnly: true}
            containers:
              - name: geodns # first, so that kubectl exec chooses it
                volumeMounts:
                  - {name: checkout, subPath: zones, mountPath: /zones, readOnly: true}
              - name: pull
                image: localhost/geodns
                imagePullPolicy: IfNotPresent
                args: [pull, --every, 1m]
                securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
                resources:
                  requests: {cpu: 10m, memory: 64Mi}
                  limits: {memory: 1Gi} # a pull that needs more makes every pod unready
                volumeMounts:
                  - {name: checkout, subPath: zones, mountPath: /zones}
                  - {name: git, mountPath: /run/secrets/git, readOnly: true}
                  - {name: config, mountPath: /etc/geodns, readOnly: true}
                  - {name: fleet, mountPath: /run/secrets/geodns, readOnly: true}
                  - {name: ca, mountPath: /usr/local/share/ca-certificates, readOnly: true}
                  - {name: state, mountPath: /var/lib/geodns, readOnly: true} # for the control socket
                  - {name: pull-tmp, mountPath: /tmp}
            volumes:
              - {name: checkout, emptyDir: {}}
              - {name: pull-tmp, emptyDir: {}}
              - {name: git, secret: {secretName: geodns-git, defaultMode: 288}} # 0440
