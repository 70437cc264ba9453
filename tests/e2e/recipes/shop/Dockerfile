FROM localhost/django:3
ENV DJANGO_SETTINGS_MODULE=shop OTEL_SERVICE_NAME=shop PYTHONPATH=/app
COPY shop.py /app/
EXPOSE 8000
CMD ["gunicorn", "--preload", "--bind=0.0.0.0:8000", "shop"]
