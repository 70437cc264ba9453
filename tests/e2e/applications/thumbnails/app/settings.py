import os

REDIS_URL = os.environ["CACHE_URL"] if os.environ["VERSION"] == "3" else "redis://redis"
