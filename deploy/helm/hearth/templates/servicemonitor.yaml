{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "hearth.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The headless Service, so that each node is scraped once, even while it is not ready.
  selector:
    matchLabels:
      {{- include "hearth.selector" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: metrics
      path: /metrics
      {{- include "hearth.optional" (list 6 (pick . "interval" "scrapeTimeout" "metricRelabelings")) }}
      relabelings:
        # The alert rules need one job per cluster.
        - {action: replace, targetLabel: job, replacement: "{{ $.Release.Namespace }}/{{ include "hearth.fullname" $ }}"}
        # The name of a pod survives a restart, unlike its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        # The operator sets this label to the name of the port, and Prometheus would then rename Hearth's own label.
        - {action: labeldrop, regex: endpoint}
        {{- with .relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
