FROM python:3.14-slim
ENV PYTHONUNBUFFERED=1
RUN useradd --create-home shop
WORKDIR /app

# The dependencies have their own layer, so a change to the code neither installs nor sends them again.
COPY requirements.txt .
RUN pip install --no-cache-dir --requirement requirements.txt

COPY manage.py .
COPY shop shop
USER shop
