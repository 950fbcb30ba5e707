# Garage's own image has only the program. The pods also need sh, chattr, lsattr and sha256sum.
FROM busybox:1.37
COPY --from=dxflrs/garage:v2.2.0 /garage /bin/garage
