FROM python:3.14-slim
RUN pip install --no-cache-dir gunicorn==27.0.1 psycopg2-binary==2.9.13
WORKDIR /app
COPY app.py .
CMD ["gunicorn", "--bind=0.0.0.0:8000", "app:serve"]
