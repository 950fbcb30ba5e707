# What the project gains after the upgrade.
services:
  cart:
    image: busybox:local
    command: sleep 86400
    init: true
    restart: unless-stopped
    volumes: [carts:/data]

volumes:
  carts:
