{{- /* Helm reads all numbers as floating-point, and would write a million as 1e+06. */}}
{{- define "settings" }}
            {{- range $name, $value := . }}
            - {name: {{ $name }}, value: {{ if eq (printf "%T" $value) "float64" }}"{{ printf "%.15g" $value }}"{{ else }}{{ print $value | printf "%q" }}{{ end }}}
            {{- end }}
{{- end -}}
# Three nodes and two routers; docs/operations.md says how to run them. The same as a Helm chart is in the folder
# chart, which this file is made from. Before it is applied, put the image into a registry of yours and its name and
# version below, and:
#
#   kubectl create namespace {{ .Release.Namespace }}
#   stockade certs make certs '*=*.stockade.{{ .Release.Namespace }}' --router router=stockade-http.{{ .Release.Namespace }},stockade-ops.{{ .Release.Namespace }}
#   kubectl -n {{ .Release.Namespace }} create secret generic stockade-node --from-file=certs/nodes
#   kubectl -n {{ .Release.Namespace }} create secret generic stockade-router --from-file=certs/router
#
# Clients trust certs/ca.crt, sell at https://stockade-http.{{ .Release.Namespace }}, change stock at
# https://stockade-ops.{{ .Release.Namespace }}, and send a token:
#
#   kubectl -n {{ .Release.Namespace }} exec stockade-0 -- /stockade token make shop --role sell --certs /certs
#
# prometheus.yml beside this file finds all pods. Keep certs/ca.key elsewhere. To renew the certificates, replace
# the secrets; all pods take them over without a restart.
apiVersion: v1
kind: Service
metadata: {name: stockade, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  clusterIP: None
  # The first start needs the names of nodes that are not ready yet.
  publishNotReadyAddresses: true
  selector: {app: stockade, role: node}
  ports:
    - {name: peer, port: 8402}
    - {name: gossip, port: 8403}
    - {name: ops, port: 8401}
---
apiVersion: v1
kind: Service
metadata: {name: stockade-http, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  selector: {app: stockade, role: router}
  ports:
    - {name: http, port: 443, targetPort: http}
---
# Administration, by any router. Never make it a LoadBalancer.
apiVersion: v1
kind: Service
metadata: {name: stockade-ops, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  selector: {app: stockade, role: router}
  ports:
    - {name: ops, port: 443, targetPort: ops}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: stockade, namespace: {{ .Release.Namespace }}}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: stockade, role: node}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: stockade-router, namespace: {{ .Release.Namespace }}}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: stockade, role: router}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: stockade, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  serviceName: stockade
  replicas: {{ .Values.nodes }}
  podManagementPolicy: Parallel # they form the cluster together
  selector: {matchLabels: {app: stockade, role: node}}
  template:
    metadata:
      labels: {app: stockade, role: node}
    spec:
      automountServiceAccountToken: false # it asks nothing of Kubernetes
      enableServiceLinks: false # else Kubernetes makes variables that look like settings
      terminationGracePeriodSeconds: 75 # longer than any --stop-timeout, and what Services need to notice
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector: {matchLabels: {app: stockade, role: node}}
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: stockade, role: node}}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: {{ .Values.image }}
          args:
            - node
            - --id=$(POD_NAME)
            - --initial-cluster=stockade-0=stockade-0.stockade:8402,stockade-1=stockade-1.stockade:8402,stockade-2=stockade-2.stockade:8402
            - --data-dir=/data
            - --http=0.0.0.0:8400
            - --http-advertise=$(POD_NAME).stockade.{{ .Release.Namespace }}:8400
            - --ops=0.0.0.0:8401
            - --ops-advertise=$(POD_NAME).stockade.{{ .Release.Namespace }}:8401
            - --peer=0.0.0.0:8402
            - --gossip=0.0.0.0:8403
            - --gossip-advertise=$(POD_IP)
            - --certs=/certs
            - --join=stockade:8403
            - --log-format=json
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            # Replicas of a shard go to different zones. Pods have this label since Kubernetes 1.35; before, the
            # zone stays empty unless something else sets the label.
            - {name: STOCKADE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            {{- template "settings" .Values.settings }}
          ports:
            - {name: http, containerPort: 8400}
            - {name: ops, containerPort: 8401}
            - {name: peer, containerPort: 8402}
            - {name: gossip, containerPort: 8403}
            - {name: gossip-udp, containerPort: 8403, protocol: UDP}
          livenessProbe: {httpGet: {path: /livez, port: ops, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 6}
          # strict: an update goes on to the next node when this one has caught up. Clients go to the routers.
          readinessProbe: {httpGet: {path: "/readyz?strict=1", port: ops, scheme: HTTPS}, periodSeconds: 2}
          terminationMessagePolicy: FallbackToLogsOnError # so that the pod's status says why it ended
          resources: # a node uses the memory that it may; ephemeral storage is for the log
            requests: {cpu: "1", memory: {{ .Values.memory }}, ephemeral-storage: 100Mi}
            limits: {memory: {{ .Values.memory }}, ephemeral-storage: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - {name: certs, secret: {secretName: stockade-node, defaultMode: 0400}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.storage }}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stockade-router, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  replicas: {{ .Values.routers }}
  selector: {matchLabels: {app: stockade, role: router}}
  template:
    metadata:
      labels: {app: stockade, role: router}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 75 # longer than any --stop-timeout, and what Services need to notice
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector: {matchLabels: {app: stockade, role: router}}
                topologyKey: kubernetes.io/hostname
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: {{ .Values.image }}
          args:
            - router
            - --http=0.0.0.0:8400
            - --ops=0.0.0.0:8401
            - --gossip=0.0.0.0:8403
            - --gossip-advertise=$(POD_IP)
            - --certs=/certs
            - --join=stockade:8403
            - --log-format=json
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            {{- template "settings" .Values.settings }}
          ports:
            - {name: http, containerPort: 8400}
            - {name: ops, containerPort: 8401}
            - {name: gossip, containerPort: 8403}
            - {name: gossip-udp, containerPort: 8403, protocol: UDP}
          livenessProbe: {httpGet: {path: /livez, port: ops, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops, scheme: HTTPS}, periodSeconds: 2}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 500m, memory: 256Mi, ephemeral-storage: 100Mi}
            limits: {memory: 1Gi, ephemeral-storage: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - {name: certs, secret: {secretName: stockade-router, defaultMode: 0400}}
---
# A backup every hour, of which the last 100 are kept. Keep the volume in another place than those of the nodes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: stockade-backups
  namespace: {{ .Release.Namespace }}
  labels: {app: stockade}
  annotations: {helm.sh/resource-policy: keep} # helm uninstall leaves the backups
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: {{ .Values.storage }}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: stockade-backup, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  schedule: "7 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels: {app: stockade, role: backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: stockade
              image: {{ .Values.image }}
              args:
                - backup
                - --to=/backups
                - --keep=100
                - --certs=/certs
                - --ops-url=https://stockade-0.stockade.{{ .Release.Namespace }}:8401,https://stockade-1.stockade.{{ .Release.Namespace }}:8401,https://stockade-2.stockade.{{ .Release.Namespace }}:8401
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                requests: {cpu: 100m, memory: 128Mi, ephemeral-storage: 10Mi}
                limits: {memory: 1Gi, ephemeral-storage: 100Mi}
              securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: certs, mountPath: /certs, readOnly: true}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: stockade-backups}}
            - {name: certs, secret: {secretName: stockade-router, defaultMode: 0400}}
---
# Only the cluster itself may use the peer and gossip ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: stockade, namespace: {{ .Release.Namespace }}}
spec:
  podSelector: {matchLabels: {app: stockade}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {app: stockade}}}]
    - ports: [{port: 8400}, {port: 8401}]
