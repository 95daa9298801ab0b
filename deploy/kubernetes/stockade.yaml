# Deploys Stockade nodes, standalone routers and an hourly backup job. See docs/operations/kubernetes.md.
# This manifest is generated from the Helm chart in deploy/kubernetes/chart.
#
# Before you apply it, push the image to your own registry and update the image fields below. Then create the
# namespace, the certificates and the secrets:
#
#   kubectl create namespace stockade
#   stockade certs create certs '*=*.stockade.stockade' --router router=stockade-http.stockade,stockade-ops.stockade
#   kubectl -n stockade create secret generic stockade-node --from-file=certs/nodes
#   kubectl -n stockade create secret generic stockade-router --from-file=certs/router
#
# Store the certs directory in a safe place outside the Kubernetes cluster. It contains the CA's private key, ca.key.
# To renew the certificates, replace the secrets. The pods load the new certificates without a restart.
#
# Data port (reservations):          https://stockade-http.stockade
# Admin port (inventory management): https://stockade-ops.stockade
#
# Clients must trust certs/ca.crt and send an API token. When the pods are ready, create a token:
#
#   kubectl -n stockade exec stockade-0 -- /stockade token create shop --role sell --certs /certs
#
# To monitor the pods, use the scrape job in deploy/kubernetes/prometheus.yml.
apiVersion: v1
kind: Service
metadata: {name: stockade, namespace: stockade, labels: {app: stockade}}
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
metadata: {name: stockade-http, namespace: stockade, labels: {app: stockade}}
spec:
  selector: {app: stockade, role: router}
  ports:
    - {name: http, port: 443, targetPort: http}
---
# The routers' admin port. Keep it internal: never change this Service to type LoadBalancer.
apiVersion: v1
kind: Service
metadata: {name: stockade-ops, namespace: stockade, labels: {app: stockade}}
spec:
  selector: {app: stockade, role: router}
  ports:
    - {name: ops, port: 443, targetPort: ops}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: stockade, namespace: stockade}
spec:
  maxUnavailable: 1 # with five replicas per shard, another node can then still fail during maintenance
  selector: {matchLabels: {app: stockade, role: node}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: stockade-router, namespace: stockade}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: stockade, role: router}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: stockade, namespace: stockade, labels: {app: stockade}}
spec:
  serviceName: stockade
  replicas: 3
  podManagementPolicy: Parallel # the nodes must start together to form the cluster
  selector: {matchLabels: {app: stockade, role: node}}
  template:
    metadata:
      labels: {app: stockade, role: node}
    spec:
      automountServiceAccountToken: false # Stockade does not use the Kubernetes API
      enableServiceLinks: false
      terminationGracePeriodSeconds: 75 # covers the maximum --stop-timeout, plus time for Services to drop the pod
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
          image: stockade:0.1.0
          args:
            - node
            - --id=$(POD_NAME)
            - --initial-cluster=stockade-0=stockade-0.stockade:8402,stockade-1=stockade-1.stockade:8402,stockade-2=stockade-2.stockade:8402
            - --data-dir=/data
            - --http=0.0.0.0:8400
            - --http-advertise=$(POD_NAME).stockade.stockade:8400
            - --ops=0.0.0.0:8401
            - --ops-advertise=$(POD_NAME).stockade.stockade:8401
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
            requests: {cpu: "1", memory: 4Gi, ephemeral-storage: 100Mi}
            limits: {memory: 4Gi, ephemeral-storage: 1Gi}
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
        resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stockade-router, namespace: stockade, labels: {app: stockade}}
spec:
  replicas: 2
  selector: {matchLabels: {app: stockade, role: router}}
  template:
    metadata:
      labels: {app: stockade, role: router}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 75 # covers the maximum --stop-timeout, plus time for Services to drop the pod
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
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: stockade, role: router}}
          matchLabelKeys: [pod-template-hash] # a rolling update does not count the routers that it replaces
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: stockade
          image: stockade:0.1.0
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
          ports:
            - {name: http, containerPort: 8400}
            - {name: ops, containerPort: 8401}
            - {name: gossip, containerPort: 8403}
            - {name: gossip-udp, containerPort: 8403, protocol: UDP}
          livenessProbe: {httpGet: {path: /livez, port: ops, scheme: HTTPS}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: ops, scheme: HTTPS}, periodSeconds: 2, timeoutSeconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: "500m", memory: 256Mi, ephemeral-storage: 100Mi}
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
  namespace: stockade
  labels: {app: stockade}
  annotations: {helm.sh/resource-policy: keep} # keeps the backups after helm uninstall
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 100Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: stockade-backup, namespace: stockade, labels: {app: stockade}}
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
              image: stockade:0.1.0
              args:
                - backup
                - --to=/backups
                - --keep=100
                - --certs=/certs
                - --ops-url=https://stockade-0.stockade.stockade:8401,https://stockade-1.stockade.stockade:8401,https://stockade-2.stockade.stockade:8401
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
# Only Stockade pods can connect to the peer and gossip ports. The data and admin ports accept any source.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: stockade, namespace: stockade}
spec:
  podSelector: {matchLabels: {app: stockade}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {app: stockade}}}]
    - ports: [{port: 8400}, {port: 8401}]
---
# Keeps a stalled update from replacing further nodes. Kubernetes 1.37 and later replace all outdated pods that are not
# ready, without a limit, and the remaining nodes are not ready while they lack a quorum.
#
# The policy restricts only the StatefulSet controller. You can still delete any pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: stockade-updates.stockade
  labels: {app: stockade}
  # If this policy is deleted and created again, the API server of Kubernetes 1.37 or older no longer refreshes params.
  annotations: {helm.sh/resource-policy: keep}
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "stockade"}}
    objectSelector: {matchLabels: {app: stockade, role: node}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}]
  matchConditions:
    - name: requested-by-the-controller
      expression: request.userInfo.username == 'system:serviceaccount:kube-system:statefulset-controller'
    # The controller must recreate a pod that has ended, for example because its worker has rebooted.
    - name: pod-has-not-ended
      expression: "!(oldObject.status.phase in ['Failed', 'Succeeded'])"
    # An update or a rollback starts with the last pod. Pods with higher numbers are deleted because "nodes" was lowered.
    - name: pod-is-before-the-last
      expression: int(oldObject.metadata.name.split('-')[1]) < params.spec.replicas - 1
  validations:
    - expression: oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
      message: The update waits, because this node is not ready. If the update repairs the node, delete its pod.
    # The controller may not know yet that the pod is ready again. The count can still lack the pod that was updated last.
    - expression: params.status.?readyReplicas.orValue(0) >= params.spec.replicas - 1
      message: The update waits, because other nodes are not ready.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: stockade-updates.stockade
  labels: {app: stockade}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: stockade-updates.stockade
  paramRef: {name: stockade, parameterNotFoundAction: Allow}
  validationActions: [Deny]
