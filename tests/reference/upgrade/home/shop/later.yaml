# What the project gains after the upgrade.
services:
  cart:
    image: busybox:local
    command: sleep 86400
    init: true
    restart: unless-stopped
    volumes: [carts:/data]
    deploy: {placement: {constraints: [node.hostname == server]}}  # only its Docker has the image

volumes:
  carts:
