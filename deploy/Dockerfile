# From the root of a checkout: docker build -f deploy/Dockerfile -t typed-raft:2.2.0 .
# 3.14 is the newest Python with a wheel of python-neo-lzf, which speeds up `import` and RESTORE.
FROM python:3.14-slim AS build
# The locked packages are downloaded and checked against their hashes. Only those for running it are installed.
COPY requirements.lock /source/
RUN pip download --no-cache-dir --no-deps --requirement /source/requirements.lock --dest /wheels
COPY . /source
RUN python -m venv /opt/typed-raft \
    && /opt/typed-raft/bin/pip install --no-cache-dir --no-index --find-links /wheels '/source[s3]'

FROM python:3.14-slim
COPY --from=build /opt/typed-raft /opt/typed-raft
COPY deploy/typed-raft-ready /opt/typed-raft/bin/
RUN install -d -o 10001 -g 10001 -m 700 /data
# With `container` set, a node that listens only on loopback logs how to make it reachable.
ENV PATH=/opt/typed-raft/bin:$PATH TYPED_RAFT_DIRECTORY=/data container=oci
USER 10001:10001
VOLUME /data
EXPOSE 7001 9101
ENTRYPOINT ["typed-raft"]
CMD ["start"]
