FROM busybox:local
COPY page /www/cgi-bin/page
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
