# kubectl apply -k deploy/kubernetes/without-login
# Everyone who reaches a pod may read, write and delete everything. For logins, use the Helm chart.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - services.yaml
  - statefulset.yaml
  - pod-disruption-budget.yaml
  - guard.yaml
images:
  # Push the image to your registry, and name it here.
  - name: odradek
    newName: registry.example.com/odradek
    newTag: 0.9.0
