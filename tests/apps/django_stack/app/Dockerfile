FROM debian-packages:local
WORKDIR /app
COPY shop.py .
