FROM django:3
ENV DJANGO_SETTINGS_MODULE=shop.settings PYTHONPATH=/app
CMD ["gunicorn", "--bind=0.0.0.0:8000", "django.core.wsgi:get_wsgi_application()"]
COPY shop /app/shop
