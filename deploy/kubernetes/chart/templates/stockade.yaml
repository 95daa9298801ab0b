{{- /* Helm parses all numbers as floating point. Format them explicitly, so that 1000000 is not rendered as 1e+06. */}}
{{- define "settings" }}
            {{- range $name, $value := . }}
            - {name: {{ $name }}, value: {{ if eq (printf "%T" $value) "float64" }}"{{ printf "%.15g" $value }}"{{ else }}{{ print $value | printf "%q" }}{{ end }}}
            {{- end }}
{{- end -}}
{{- /* A zone whose workers are all tainted, for example because it has failed, must not block the pods of other zones. */}}
{{- define "zoneStrictness" }}
          {{- if .strictZones }}
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
{{- end -}}
# Deploys Stockade nodes, standalone routers and an hourly backup job. See docs/operations/kubernetes.md.
# This manifest is generated from the Helm chart in deploy/kubernetes/chart.
#
# Before you apply it, push the image to your own registry and update the image fields below. Then create the
# namespace, the certificates and the secrets:
#
#   kubectl create namespace {{ .Release.Namespace }}
#   stockade certs create certs '*=*.stockade.{{ .Release.Namespace }}' --router router=stockade-http.{{ .Release.Namespace }},stockade-ops.{{ .Release.Namespace }}
#   kubectl -n {{ .Release.Namespace }} create secret generic stockade-node --from-file=certs/nodes
#   kubectl -n {{ .Release.Namespace }} create secret generic stockade-router --from-file=certs/router
#
# Store the certs directory in a safe place outside the Kubernetes cluster. It contains the CA's private key, ca.key.
# To renew the certificates, replace the secrets. The pods load the new certificates without a restart.
#
# Data port (reservations):          https://stockade-http.{{ .Release.Namespace }}
# Admin port (inventory management): https://stockade-ops.{{ .Release.Namespace }}
#
# Clients must trust certs/ca.crt and send an API token. When the pods are ready, create a token:
#
#   kubectl -n {{ .Release.Namespace }} exec stockade-0 -- /stockade token create shop --role sell --certs /certs
#
# To monitor the pods, use the scrape job in deploy/kubernetes/prometheus.yml.
apiVersion: v1
kind: Service
metadata: {name: stockade, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  clusterIP: None
  # To form the cluster, the nodes must resolve each other's DNS names before they are ready.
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
# The routers' admin port. Keep it internal: never change this Service to type LoadBalancer.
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
  maxUnavailable: 1 # with five replicas per shard, another node can then still fail during maintenance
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
  podManagementPolicy: Parallel # the nodes must start together to form the cluster
  selector: {matchLabels: {app: stockade, role: node}}
  template:
    metadata:
      labels: {app: stockade, role: node}
    spec:
      automountServiceAccountToken: false # Stockade does not use the Kubernetes API
      enableServiceLinks: false
      terminationGracePeriodSeconds: 75 # covers the maximum --stop-timeout, plus time for Services to drop the pod
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector: {matchLabels: {app: stockade, role: node}}
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          {{- template "zoneStrictness" .Values }}
          labelSelector: {matchLabels: {app: stockade, role: node}}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: {{ .Values.image }}
          args:
            - node
            - --id=$(POD_NAME)
            {{- if eq (int .Values.replicas) 5 }}
            - --replicas=5
            - --initial-cluster=stockade-0=stockade-0.stockade:8402,stockade-1=stockade-1.stockade:8402,stockade-2=stockade-2.stockade:8402,stockade-3=stockade-3.stockade:8402,stockade-4=stockade-4.stockade:8402
            {{- else }}
            - --initial-cluster=stockade-0=stockade-0.stockade:8402,stockade-1=stockade-1.stockade:8402,stockade-2=stockade-2.stockade:8402
            {{- end }}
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
            # Stockade spreads each shard's replicas across zones. Kubernetes 1.35 and later add this label to pods.
            - {name: STOCKADE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            {{- template "settings" .Values.settings }}
          ports:
            - {name: http, containerPort: 8400}
            - {name: ops, containerPort: 8401}
            - {name: peer, containerPort: 8402}
            - {name: gossip, containerPort: 8403}
            - {name: gossip-udp, containerPort: 8403, protocol: UDP}
          # A busy process can need more than the default timeout of one second, and a restart would add to the load.
          livenessProbe: {httpGet: {path: /livez, port: ops, scheme: HTTPS}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          # The strict check makes a rolling update wait until this node has caught up. It does not affect client
          # traffic, which goes to the routers. The disruption budget relies on it too, so it must fail promptly.
          readinessProbe: {httpGet: {path: "/readyz?strict=1", port: ops, scheme: HTTPS}, periodSeconds: 2, timeoutSeconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError # shows the reason for an exit in the pod's status
          resources: # A node can use its full memory limit, so the request matches it. Ephemeral storage is for container logs.
            requests: {cpu: {{ .Values.cpu | toJson }}, memory: {{ .Values.memory }}, ephemeral-storage: 100Mi}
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
        {{- with .Values.storageClass }}
        storageClassName: {{ toJson . }}
        {{- end }}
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
      terminationGracePeriodSeconds: 75 # covers the maximum --stop-timeout, plus time for Services to drop the pod
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector: {matchLabels: {app: stockade, role: router}}
                topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          {{- template "zoneStrictness" .Values }}
          labelSelector: {matchLabels: {app: stockade, role: router}}
          matchLabelKeys: [pod-template-hash] # a rolling update does not count the routers that it replaces
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: {{ or .Values.routerImage .Values.image }}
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
          livenessProbe: {httpGet: {path: /livez, port: ops, scheme: HTTPS}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops, scheme: HTTPS}, periodSeconds: 2, timeoutSeconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: {{ .Values.routerCPU | toJson }}, memory: 256Mi, ephemeral-storage: 100Mi}
            limits: {memory: 1Gi, ephemeral-storage: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - {name: certs, secret: {secretName: stockade-router, defaultMode: 0400}}
---
# The CronJob below writes its backups to this volume, and keeps the last 100.
# Use storage that does not share a failure domain with the nodes' volumes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: stockade-backups
  namespace: {{ .Release.Namespace }}
  labels: {app: stockade}
  annotations: {helm.sh/resource-policy: keep} # keeps the backups after helm uninstall
spec:
  accessModes: [ReadWriteOnce]
  {{- with or .Values.backupStorageClass .Values.storageClass }}
  storageClassName: {{ toJson . }}
  {{- end }}
  {{- $backupStorage := "100Gi" }}
  {{- if ne (print .Values.storage) "20Gi" }}
  {{- $backupStorage = .Values.storage }}
  {{- end }}
  {{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace "stockade-backups" }}
  {{- $backupStorage = .spec.resources.requests.storage }}
  {{- end }}
  resources: {requests: {storage: {{ or .Values.backupStorage $backupStorage }}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: stockade-backup, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  schedule: {{ .Values.backupSchedule | toJson }}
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
          {{- with .Values.imagePullSecrets }}
          imagePullSecrets: {{ toJson . }}
          {{- end }}
          {{- with .Values.nodeSelector }}
          nodeSelector: {{ toJson . }}
          {{- end }}
          {{- with .Values.tolerations }}
          tolerations: {{ toJson . }}
          {{- end }}
          securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          {{- $upload := .Values.backupUpload.image }}
          {{- if $upload }}
          initContainers: # The upload starts only after the backup has succeeded.
          {{- else }}
          containers:
          {{- end }}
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
          {{- if $upload }}
          containers:
            - name: upload
              image: {{ toJson .Values.backupUpload.image }}
              {{- with .Values.backupUpload.command }}
              command: {{ toJson . }}
              {{- end }}
              {{- with .Values.backupUpload.secret }}
              envFrom: [{secretRef: {name: {{ toJson . }}}}]
              {{- end }}
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                requests: {cpu: 100m, memory: 128Mi, ephemeral-storage: 10Mi}
                limits: {memory: 1Gi, ephemeral-storage: 100Mi}
              securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: backups, mountPath: /backups, readOnly: true}
                - {name: tmp, mountPath: /tmp}
          {{- end }}
          volumes:
            {{- if $upload }}
            - {name: tmp, emptyDir: {}}
            {{- end }}
            - {name: backups, persistentVolumeClaim: {claimName: stockade-backups}}
            - {name: certs, secret: {secretName: stockade-router, defaultMode: 0400}}
---
# Only Stockade pods can connect to the peer and gossip ports. The data and admin ports accept any source.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: stockade, namespace: {{ .Release.Namespace }}}
spec:
  podSelector: {matchLabels: {app: stockade}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {app: stockade}}}]
    - ports: [{port: 8400}, {port: 8401}]
