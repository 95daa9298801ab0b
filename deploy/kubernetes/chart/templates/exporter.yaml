{{- if .Values.exporter.destination -}}
# Runs "stockade events". See docs/operations/kubernetes.md.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: stockade-exporter, namespace: {{ .Release.Namespace }}, labels: {app: stockade}}
spec:
  serviceName: stockade-exporter
  replicas: 1 # a second pod would have its own state file, and send each webhook again
  podManagementPolicy: Parallel # an update must replace a pod that never became ready
  selector: {matchLabels: {app: stockade, role: exporter}}
  template:
    metadata:
      labels: {app: stockade, role: exporter}
    spec:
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
      containers:
        - name: stockade
          image: {{ .Values.image }}
          args:
            - events
            - --target=stockade-0.stockade.{{ .Release.Namespace }}:8400,stockade-1.stockade.{{ .Release.Namespace }}:8400,stockade-2.stockade.{{ .Release.Namespace }}:8400
            - --certs=/certs
            - --token=@/secret/token
            {{- if eq .Values.exporter.destination "webhook" }}
            - --secrets=/secret/secrets
            - --state=/data/webhook.state
            {{- end }}
            - --metrics=0.0.0.0:8401 # the NetworkPolicy admits this port
            - --log-format=json
          env:
            - {name: STOCKADE_TO, valueFrom: {secretKeyRef: {name: stockade-exporter, key: to}}}
            - {name: TMPDIR, value: /data}
            {{- template "settings" .Values.exporter.settings }}
          ports:
            - {name: metrics, containerPort: 8401}
          # The probes ignore the cluster and the destination, because the exporter retries by itself.
          livenessProbe: {httpGet: {path: /metrics, port: metrics}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /metrics, port: metrics}, periodSeconds: 5, timeoutSeconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 250m, memory: 256Mi, ephemeral-storage: 100Mi}
            limits: {memory: 1Gi, ephemeral-storage: 1Gi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: certs, mountPath: /certs, readOnly: true}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        # The exporter gets only the CA's certificate. Its token has the read role.
        - {name: certs, secret: {secretName: stockade-router, items: [{key: ca.crt, path: ca.crt}], defaultMode: 0400}}
        - {name: secret, secret: {secretName: stockade-exporter, defaultMode: 0400}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.exporter.storage }}}}
{{- end }}
