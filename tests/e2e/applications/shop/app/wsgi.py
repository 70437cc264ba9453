import os
import time

from django.core.wsgi import get_wsgi_application

# Stands in for the imports of a large project.
time.sleep(20)

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "settings")
application = get_wsgi_application()
