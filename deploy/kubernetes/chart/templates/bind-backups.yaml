# Most storage classes bind a claim only when a pod uses it. Without this Job, the backup claim would stay pending until
# the first scheduled backup, and "helm install --wait" would time out.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so its name changes with the values and with the chart's version.
  name: stockade-bind-backups-{{ print .Chart.Version (toJson .Values) | sha256sum | printf "%.8s" }}
  namespace: {{ .Release.Namespace }}
  labels: {app: stockade}
spec:
  template:
    metadata:
      labels: {app: stockade, role: backup}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: {{ .Values.image }}
          args: [version]
          resources:
            requests: {cpu: 100m, memory: 128Mi, ephemeral-storage: 10Mi}
            limits: {memory: 128Mi, ephemeral-storage: 100Mi}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: stockade-backups}}
