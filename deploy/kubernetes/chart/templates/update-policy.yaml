{{- if .Values.updatePolicy -}}
# Keeps a stalled update from replacing further nodes. Kubernetes 1.37 and later replace all outdated pods that are not
# ready, without a limit, and the remaining nodes are not ready while they lack a quorum.
#
# The policy restricts only the StatefulSet controller. You can still delete any pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: stockade-updates.{{ .Release.Namespace }}
  labels: {app: stockade}
  # If this policy is deleted and created again, the API server of Kubernetes 1.37 or older no longer refreshes params.
  annotations: {helm.sh/resource-policy: keep}
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ toJson .Release.Namespace }}}}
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
  name: stockade-updates.{{ .Release.Namespace }}
  labels: {app: stockade}
  annotations: {helm.sh/resource-policy: keep}
spec:
  policyName: stockade-updates.{{ .Release.Namespace }}
  paramRef: {name: stockade, parameterNotFoundAction: Allow}
  validationActions: [Deny]
{{ end -}}
