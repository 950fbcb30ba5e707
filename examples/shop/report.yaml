# Every five minutes a Job counts the orders. To run it now: kubectl -n shop create job --from=cronjob/report now
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: "*/5 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app: report}
        spec:
          restartPolicy: Never
          containers:
            - name: report
              image: shop-front:local
              command: [python3, -m, shop.report]
              envFrom:
                - configMapRef: {name: shop}
                - secretRef: {name: shop}
              resources:
                requests: {cpu: 50m, memory: 64Mi}
