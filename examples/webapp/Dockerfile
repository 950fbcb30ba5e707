ARG BASE_IMAGE=python:3.13-slim
FROM $BASE_IMAGE

WORKDIR /app
COPY app/requirements.txt .
RUN pip install --no-cache-dir --requirement requirements.txt
COPY app .

ARG VERSION=1
ENV VERSION=$VERSION PYTHONUNBUFFERED=1
USER 10001

# An event stream never finishes, so shutdown needs a time limit.
CMD ["uvicorn", "web:app", "--host=0.0.0.0", "--port=8000", "--timeout-graceful-shutdown=5"]
